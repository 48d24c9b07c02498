<?php

declare(strict_types=1);

/** Copies of Debian's configuration files, in which only the paths and addresses are changed. */
final class Stock
{
	public const PASSWORD = 's3cret/@';

	public const PHP = PHP_MAJOR_VERSION . '.' . PHP_MINOR_VERSION;

	public static function path(string $path): string
	{
		return (getenv('TEST_STOCK') ?: throw new RuntimeException('TEST_STOCK is not set')) . $path;
	}

	/** @param array<string, string> $changes see change() */
	public static function file(string $path, array $changes = []): string
	{
		return self::change(file_get_contents(self::path($path)), $changes);
	}

	/**
	 * Throws if a pattern is missing, because a program would then use a path or an address that is not the test's.
	 *
	 * @param array<string, string> $changes by their patterns, which have no delimiters
	 */
	public static function change(string $text, array $changes): string
	{
		foreach ($changes as $pattern => $new) {
			$text = preg_replace_callback("~$pattern~m", fn () => $new, $text, count: $count);
			if ($count === 0) {
				throw new RuntimeException("nothing matches $pattern in: " . substr($text, 0, 200));
			}
		}
		return $text;
	}

	/** Starts Redis with the lines at the end of its file. The "private address" is another one of the loopback. */
	public static function redis(string $lines = ''): RedisServer
	{
		$server = RedisServer::start(tcp: true, file: true);
		$lines = strtr($lines, ['PASSWORD' => self::PASSWORD, 'PRIVATE_ADDRESS' => '127.0.0.2']);
		$server->password = str_contains($lines, 'requirepass') ? self::PASSWORD : null;
		return self::restart($server, 'redis.conf', [], $lines);
	}

	/** @param array<string, string> $changes */
	public static function sentinel(RedisServer $master, array $changes, string $lines): RedisServer
	{
		$changes['^sentinel monitor .*'] = "sentinel monitor mymaster 127.0.0.2 $master->port 2";
		$lines = str_replace('PASSWORD', self::PASSWORD, $lines);
		return self::restart(RedisServer::start(tcp: true, sentinel: true), 'sentinel.conf', $changes, $lines);
	}

	private static function restart(RedisServer $server, string $name, array $changes, string $lines): RedisServer
	{
		$server->kill();
		$stock = self::file("/etc/redis/$name", $changes + [
			'^port .*' => "port $server->port\nunixsocket $server->socket",
			'^daemonize .*' => 'daemonize no',
			'^pidfile .*' => "pidfile $server->dir/pid",
			'^logfile .*' => 'logfile ""',
			'^dir .*' => "dir $server->dir",
		]);
		file_put_contents("$server->dir/$name", "$stock\n$lines");
		$server->boot();
		return $server;
	}
}
