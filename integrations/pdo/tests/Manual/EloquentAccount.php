<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Manual;

use Illuminate\Database\Eloquent\Model;

final class EloquentAccount extends Model
{
	/** @var bool */
	public $timestamps = false;

	/** @var string */
	protected $table = 'account';
}
