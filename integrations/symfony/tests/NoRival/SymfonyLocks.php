<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use Predis\Client;
use RedisLock\Symfony\Messenger\MessageLock;
use Symfony\Component\Lock\Exception\LockConflictedException;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;

/** The control: Symfony's RedisStore, and a table of the application for the work that is done. */
final class SymfonyLocks implements Locks
{
	private readonly Client $redis;

	public function __construct(private readonly EntityManagerInterface $entities, string $socket)
	{
		$this->redis = new Client(['scheme' => 'unix', 'path' => $socket]);
	}

	public function handle(string $name, ?MessageLock $lock, Closure $work): void
	{
		// Connect anew after an earlier restart, as phpredis does by itself.
		$this->redis->disconnect();
		$own = (new LockFactory(new RedisStore($this->redis)))->createLock("symfony:$name");
		if (!$own->acquire()) {
			throw new LockConflictedException("The program has met a holder of $name.");
		}
		try {
			$work();
		} finally {
			$own->release();
		}
	}

	public function run(string $name, Closure $work): void
	{
		$this->handle($name, null, $work);
	}

	public function once(string $id, Closure $work): bool
	{
		$db = $this->entities->getConnection();
		if ($db->fetchOne('SELECT id FROM done WHERE id = ?', [$id]) !== false) {
			return false;
		}
		$this->entities->wrapInTransaction(static function () use ($db, $id, $work): void {
			$db->insert('done', ['id' => $id]);
			$work();
		});
		return true;
	}

	public function noticeLoss(): void
	{
		$this->redis->disconnect();
	}
}
