<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\HasMany;

final class Order extends Model
{
	public $timestamps = false;

	protected $guarded = [];

	protected $casts = ['tags' => 'array', 'rate' => 'decimal:2', 'is_open' => 'boolean', 'due_at' => 'datetime'];

	public function lines(): HasMany
	{
		return $this->hasMany(Line::class)->orderBy('id');
	}
}
