<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

use Illuminate\Database\Eloquent\Model;

final class Booking extends Model
{
	/** @var bool */
	public $timestamps = false;
}
