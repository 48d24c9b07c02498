<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\ConnectionEstablished;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Laravel\Writes\OtherStatement;
use RedisLock\Pdo\Sql\Glance;
use WeakMap;

/**
 * Knows whether a connection's name has only ever led to one database in this process. Nothing else tells where a
 * model is from if we have not seen it being read, because tenants often share a name.
 *
 * @internal
 */
final class OriginHistory
{
	/** @var array<string, Origin> by name: the database of its last connection */
	private array $origins = [];

	/** @var array<string, true> the names that have led to several databases */
	private array $switched = [];

	/** @var WeakMap<Connection, true> */
	private WeakMap $watched;

	public function __construct()
	{
		$this->watched = new WeakMap();
	}

	public function listen(Dispatcher $events): void
	{
		array_map($this->add(...), DatabaseConnections::open());
		$events->listen(ConnectionEstablished::class, fn ($event) => $this->add($event->connection));
	}

	/** Returns a copy that our own queries, which can open a purged connection again, do not change. */
	public function asOfNow(): self
	{
		$copy = clone $this;
		$open = DatabaseConnections::open();
		foreach ($this->origins as $name => $origin) {
			if (isset($open[$name]) && !$origin->matches($open[$name])) {
				$copy->switched[$name] = true;
				unset($copy->origins[$name]);
			}
		}
		return $copy;
	}

	public function isCertain(string $name): bool
	{
		return isset($this->origins[$name]) && !isset($this->switched[$name]);
	}

	/** Reads from the databases that were used last, even if their connections have been purged since. */
	public function rows(): CurrentRows
	{
		return new CurrentRows($this->origins);
	}

	private function add(Connection $db): void
	{
		$name = (string) $db->getNameWithReadWriteType();
		if (isset($this->origins[$name]) && !$this->origins[$name]->matches($db)) {
			$this->switched[$name] = true;
		}
		$this->origins[$name] = Origin::unwatched($db);
		if (!isset($this->watched[$db])) {
			$this->watched[$db] = true;
			$db->beforeExecuting(function (mixed $query, mixed $bindings, Connection $db) use ($name): void {
				$sql = (string) $query;
				if (Glance::mayChangeSchema($sql) && OtherStatement::read($db, $sql)->changesSchema()) {
					$this->switched[$name] = true;
				}
			});
		}
	}
}
