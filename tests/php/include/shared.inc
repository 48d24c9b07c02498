<?php
/*
 * What nearly every test needs: the server that all tests share (scripts/test starts it and names it in
 * TEST_REDIS_SOCKET; without it, as under `make test` of a PECL package, the test starts one), a prefix of its own,
 * and the names of the keys.
 */
declare(strict_types=1);

require_once __DIR__ . '/server.inc';

/** Code that ends in a fatal error. The sanitizers replace PHP's memory manager, and with it the memory limit. */
const FATAL_ERROR = 'if (getenv("TEST_ASAN")) { eval("function twice() {} function twice() {}"); }'
	. ' ini_set("memory_limit", "8M"); str_repeat("x", 100_000_000);';

/** The path of the unix socket of the shared server. */
function shared_socket(): string
{
	static $server = null;
	$path = getenv('TEST_REDIS_SOCKET');
	// Without TEST_IS_RUNNING, the variable comes from the developer's shell, and may name a server that is not ours.
	if (is_string($path) && $path !== '' && getenv('TEST_IS_RUNNING')) {
		return $path;
	}
	$server = RedisServer::start();
	putenv("TEST_REDIS_SOCKET=$server->socket");   // for the processes this test starts
	putenv('TEST_IS_RUNNING=1');
	return $server->socket;
}

function shared_dsn(): string
{
	return 'unix://' . shared_socket();
}

/** A connection to the shared server that sees what the extension does. */
function redis(): RespConnection
{
	static $connection = null;
	return $connection ??= new RespConnection('unix://' . shared_socket());
}

/** A prefix that no other test and no other run uses. The processes a test starts have that of the test. */
function prefix(): string
{
	$prefix = getenv('TEST_PREFIX');
	if (!is_string($prefix)) {
		$prefix = basename($_SERVER['SCRIPT_FILENAME'], '.php') . '-' . bin2hex(random_bytes(4)) . ':';
		putenv("TEST_PREFIX=$prefix");
	}
	return $prefix;
}

/** A client of the shared server with this test's prefix. */
function client(?string $prefix = null, ...$settings): RedisLock\Client
{
	return new RedisLock\Client(shared_dsn(), $prefix ?? prefix(), ...$settings);
}

/** Changes a setting, such as "prefix". The polyfill reads the environment, and ignores ini_set(). */
function set_setting(string $name, string $value): void
{
	if (on_polyfill()) {
		$_SERVER['REDISLOCK_' . strtoupper($name)] = $value;
	} else {
		ini_set("redislock.$name", $value);
	}
}

/** The lock key of a name. */
function lock_key(string $name): string
{
	return prefix() . $name;
}

/** The key beside a lock key: "fence", "wait" or "wake". As in the documentation of the keys. */
function side_key(string $lockKey, string $kind): string
{
	$open = strpos($lockKey, '{');
	$close = $open === false ? false : strpos($lockKey, '}', $open + 1);
	if ($close !== false && $close > $open + 1) {
		return '{' . substr($lockKey, $open + 1, $close - $open - 1) . "}:redislock:$kind:$lockKey";
	}
	return '{' . $lockKey . "}:redislock:$kind";
}

function fence_key(string $name): string
{
	return side_key(lock_key($name), 'fence');
}

/**
 * Everything about a lock key that a call could change. The end of life is absolute, so two looks at different
 * moments compare equal only if nobody touched it.
 *
 * @return array{value: mixed, expires: int, fence: mixed}
 */
function lock_state(string $name, ?RespConnection $redis = null): array
{
	$redis ??= redis();
	return [
		'value' => $redis->must('GET', lock_key($name)),
		'expires' => $redis->expiresAt(lock_key($name)),
		'fence' => $redis->must('GET', fence_key($name)),
	];
}

/** Does nobody hold the lock? For a moment after a release its key may be a reservation for somebody who waited. */
function is_free(string $name, ?RespConnection $redis = null): bool
{
	$value = ($redis ?? redis())->must('GET', lock_key($name));
	return $value === null || str_starts_with($value, 'handoff:');
}

/** Waits until the lock key is gone: the lease ended, or the reservation after a release did. */
function wait_until_free(string $name, ?RespConnection $redis = null, float $seconds = 30.0): void
{
	$redis ??= redis();
	wait_until(fn () => $redis->must('EXISTS', lock_key($name)) === 0, "the key of $name is gone", $seconds);
}
