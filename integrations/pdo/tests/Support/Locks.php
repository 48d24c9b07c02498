<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

use RedisLock\Testing\FakeClient;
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

	public static function fake(): FakeClient
	{
		spl_autoload_register(static function (string $class): void {
			if (preg_match('/^RedisLock.(Testing|Polyfill).(\w+)$/D', $class, $name) === 1) {
				$folder = $name[1] === 'Testing' ? 'testing' : 'src';
				require_once __DIR__ . "/../../../polyfill/$folder/$name[2].php";
			}
		});
		return new FakeClient();
	}

	/** It ends with its object. */
	public static function server(): RedisServer
	{
		self::load();
		RedisServers::program();
		return RedisServer::start();
	}
}
