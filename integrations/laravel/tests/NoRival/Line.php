<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

use Illuminate\Database\Eloquent\Model;

final class Line extends Model
{
	public $timestamps = false;

	protected $guarded = [];
}
