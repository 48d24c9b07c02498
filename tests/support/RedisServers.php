<?php

declare(strict_types=1);

namespace RedisLock\Tests\Support;

use RedisServer;

require_once __DIR__ . '/../php/include/server.inc';

/** The Redis of the packages' tests: TEST_REDIS_SERVER, or the redis-server or valkey-server in the PATH. */
final class RedisServers
{
	private static RedisServer $shared;

	public static function program(): string
	{
		return Environment::requireProgram(find_redis_binary() ?? 'redis-server');
	}

	/** Starts one server for the whole run, and names it in TEST_REDIS_PORT and TEST_REDIS_SOCKET. */
	public static function startShared(): void
	{
		self::program();
		self::$shared = RedisServer::start(tcp: true);
		Environment::export([
			'TEST_REDIS_PORT' => (string) self::$shared->port,
			'TEST_REDIS_SOCKET' => self::$shared->socket,
		]);
	}
}
