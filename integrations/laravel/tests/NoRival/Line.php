<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\BelongsTo;

final class Line extends Model
{
	public $timestamps = false;

	protected $guarded = [];

	public function order(): BelongsTo
	{
		return $this->belongsTo(Order::class);
	}
}
