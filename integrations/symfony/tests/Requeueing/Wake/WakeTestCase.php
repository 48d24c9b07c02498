<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use PDO;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Mutex;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\Databases;
use RedisLock\Tests\Support\Environment;

abstract class WakeTestCase extends TestCase
{
	protected const SEARCH = 'SELECT id FROM tasks';
	protected const WAKE = 'UPDATE tasks SET available_at';

	/** @var list<Kernel> */
	private array $apps = [];

	/** @var array<string, string> by driver */
	private static array $dsns = [];

	protected function assertPostConditions(): void
	{
		foreach ($this->apps as $app) {
			$this->assertSame([], $app->probe->warnings);
		}
	}

	protected function tearDown(): void
	{
		foreach ($this->apps as $app) {
			$app->shutdown();
		}
		$this->apps = [];
	}

	/** The first process, with empty queues and no lock. */
	protected function start(string $driver = 'pgsql', ?string $redis = null): Kernel
	{
		$isNew = !isset(self::$dsns[$driver]);
		$dsn = self::$dsns[$driver] ??= self::createDatabase($driver);
		Environment::export(['DATABASE_URL' => Shop::url($dsn), 'REDISLOCK_DSN' => $redis ?? Redis::shared()->dsn]);
		Redis::shared()->predis()->flushall();
		$app = $this->another();
		if ($isNew) {
			$app->service('messenger.transport.php')->setup();
			Schema::create(new PDO($dsn));
		}
		$app->db->executeStatement(Shop::emptying('tasks', $driver));
		return $app;
	}

	/**
	 * @param array<string, mixed> $settings
	 * @param list<string> $middleware
	 */
	protected function another(array $settings = [], array $middleware = []): Kernel
	{
		return $this->apps[] = new Kernel($settings, $middleware);
	}

	/** Its release wakes nothing. */
	protected function hold(string $name = 'a', float $ttl = 120.0): Mutex
	{
		$lock = $this->apps[0]->service(Client::class)->lock($name, $ttl);
		$this->assertNotNull($lock->acquire());
		return $lock;
	}

	/** @param list<string> $labels these messages are snoozed afterwards, and their lock is free */
	protected function snooze(Kernel $app, array $labels, string $transport = 'php', string $name = 'a'): void
	{
		$lock = $this->hold($name);
		foreach ($labels as $label) {
			$app->send($label, $transport, new LockStamp($name));
		}
		$this->assertSame(count($labels), $app->consume($transport));
		$lock->release();
	}

	protected function endDelays(): void
	{
		$this->apps[0]->db->executeStatement('UPDATE tasks SET available_at = created_at WHERE delivered_at IS NULL');
	}

	protected function assertQueued(int $count): void
	{
		// On MySQL, some versions of the transport mark a finished row and delete it later.
		$sql = "SELECT count(*) FROM tasks WHERE delivered_at IS NULL OR delivered_at < '9999-01-01'";
		$this->assertSame($count, (int) $this->apps[0]->db->fetchOne($sql));
	}

	private static function createDatabase(string $driver): string
	{
		if ($driver === 'sqlite') {
			return 'sqlite:' . Folder::make('wake') . '/wake.sqlite';
		}
		$dsn = Databases::dsn($driver);
		Databases::create($dsn, 'wake');
		return preg_replace('/dbname=\w+/', 'dbname=wake', $dsn);
	}
}
