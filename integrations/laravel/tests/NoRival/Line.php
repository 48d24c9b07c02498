<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

use Illuminate\Database\Eloquent\Builder;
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

	/** Otherwise the events of a queued collection come in PostgreSQL's physical order, which differs between runs. */
	public function newQueryForRestoration($ids): Builder
	{
		return parent::newQueryForRestoration($ids)->orderBy('id');
	}
}
