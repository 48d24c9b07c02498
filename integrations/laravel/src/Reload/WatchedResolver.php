<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Database\ConnectionResolverInterface;
use Illuminate\Database\DatabaseManager;

/**
 * Wraps Eloquent's connection resolver, and reports each connection that a model asks for. The resolver is usually the
 * DatabaseManager, and applications rely on that. So this class extends DatabaseManager, and shares the state of the
 * real manager.
 *
 * Model::getConnectionResolver() returns this object at the start of a job, so code that compares the manager by
 * identity has to use app('db').
 *
 * @internal
 */
final class WatchedResolver extends DatabaseManager
{
	/** @param Closure(Connection): void $notice */
	public function __construct(public readonly ConnectionResolverInterface $inner, private readonly Closure $notice)
	{
		foreach ($inner instanceof DatabaseManager ? get_class_vars(parent::class) : [] as $name => $default) {
			// Leave out the static macros, which are inherited.
			if ($name !== 'macros') {
				$this->$name = &$inner->$name;
			}
		}
	}

	/**
	 * @param string|\UnitEnum|null $name
	 * @return Connection
	 */
	public function connection($name = null)
	{
		$db = $this->inner->connection($name);
		if ($db instanceof Connection) {
			($this->notice)($db);
		}
		// @phpstan-ignore return.type (Eloquent expects this class from any resolver)
		return $db;
	}

	public function getDefaultConnection(): string
	{
		return $this->inner->getDefaultConnection();
	}

	/** @param string $name */
	public function setDefaultConnection($name): void
	{
		$this->inner->setDefaultConnection($name);
	}

	/**
	 * Forwards any other call to the real resolver, which may be a subclass with further methods.
	 *
	 * @param string $method
	 * @param array<mixed> $parameters
	 */
	public function __call($method, $parameters): mixed
	{
		return $this->inner->$method(...$parameters);
	}
}
