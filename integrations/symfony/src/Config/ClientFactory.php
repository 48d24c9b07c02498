<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use Closure;
use RedisLock\Client;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Host;
use RedisLock\LockProvider;
use RedisLock\Testing\FakeClient;
use WeakMap;

/**
 * Makes the client of the bundle's settings. Everything of the bundle asks for one only when it takes a lock, so that an
 * application also runs where the extension is missing, as long as it takes none.
 *
 * @internal
 */
final class ClientFactory
{
	/** @var WeakMap<LockProvider, Client|Closure(): Client>|null the same client with the shortest fence retention */
	private static ?WeakMap $unfenced = null;

	/**
	 * @param string|list<string>|null $dsn redislock://… or redis://…; several for a quorum; null: redislock.servers;
	 *        "in-memory", for tests: the locks of this process alone
	 * @param bool $hasTimeout the user has set a timeout elsewhere, so no call waits out a stall
	 * @param bool $isForTests false: the client for "in-memory" refuses every call
	 * @throws \ValueError if the extension cannot use it
	 * @throws \Error if there is no extension
	 */
	public static function create(
		#[\SensitiveParameter] string|array|null $dsn = null,
		?string $prefix = null,
		?float $connectTimeout = null,
		?float $timeout = null,
		?float $retryFor = null,
		?bool $persistent = null,
		bool $hasTimeout = false,
		bool $isForTests = true,
	): LockProvider {
		Capabilities::checkVersion();
		if ($dsn === 'in-memory' && !$isForTests && Capabilities::hasLocks()) {
			return new RefusingClient();
		}
		if ($dsn === 'in-memory') {
			return class_exists(FakeClient::class) ? new FakeClient() : throw new \Error(
				'The DSN "in-memory" is meant for tests and requires the polyfill package. Run: '
					. 'composer require --dev redislock/polyfill',
			);
		}
		if (!Capabilities::hasLocks()) {
			// An Error, because Symfony's Lock hides the message of an Exception behind its own.
			throw new \Error(sprintf(
				'A lock needs the PHP extension redislock, but it is not loaded (%s, php.ini: %s). '
					. "Install it as described in redislock's docs/install.md, and restart PHP-FPM and the workers. "
					. 'In tests, you can instead set the DSN to "in-memory", and run: '
					. 'composer require --dev redislock/polyfill',
				PHP_SAPI,
				Host::iniFile() ?: 'none',
			));
		}
		$parsed = Dsn::parse(implode(',', (array) $dsn));
		$servers = count($parsed->servers) > 1 ? $parsed->servers : $parsed->servers[0] ?? null;
		$prefix ??= $parsed->prefix();
		$client = self::construct($servers, $prefix, $connectTimeout, $timeout, $retryFor, $persistent);
		Timeouts::remember($client, $servers, $timeout !== null || $hasTimeout, $connectTimeout !== null, $parsed->readTimeout());
		return $client;
	}

	/**
	 * The constructor of Client, also for a service that the application defines. It remembers the arguments.
	 *
	 * @param string|list<string>|null $servers
	 */
	public static function construct(
		#[\SensitiveParameter] string|array|null $servers = null,
		?string $prefix = null,
		?float $connectTimeout = null,
		?float $timeout = null,
		?float $retryFor = null,
		?bool $persistent = null,
		#[\SensitiveParameter] ?callable $login = null,
		?float $fenceRetention = null,
	): Client {
		$make = static fn (?float $fenceRetention): Client => new Client(
			$servers,
			$prefix,
			$connectTimeout,
			$timeout,
			$retryFor,
			$persistent,
			$login,
			$fenceRetention,
		);
		$client = $make($fenceRetention);
		self::$unfenced ??= new WeakMap();
		self::$unfenced[$client] = static fn (): Client => $make(0.0);
		Timeouts::remember($client, $servers, $timeout !== null, $connectTimeout !== null);
		return $client;
	}

	/** The same servers and prefix, for locks whose fence nobody reads. It is $client where that cannot be had. */
	public static function withoutFences(LockProvider $client): LockProvider
	{
		$unfenced = self::$unfenced[$client] ?? $client;
		if (!$unfenced instanceof Closure) {
			return $unfenced;
		}
		$made = $unfenced();
		self::$unfenced?->offsetSet($client, $made);
		return $made;
	}
}
