<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

use RedisLock\Tests\Support\RedisServers;
use RedisServer;

/** Locks for the tests of Fenced. They come from the polyfill unless the extension is loaded. */
final class Locks
{
	public static function load(): void
	{
		if (!extension_loaded('redislock')) {
			require_once __DIR__ . '/../../../session/tests/polyfill.inc';
		}
	}

	/** It ends with its object. */
	public static function server(): RedisServer
	{
		self::load();
		RedisServers::program();
		return RedisServer::start();
	}
}
