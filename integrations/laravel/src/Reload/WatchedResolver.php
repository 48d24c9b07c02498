<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Database\ConnectionResolverInterface;
use Illuminate\Database\DatabaseManager;

/**
 * Stands in for Eloquent's connection resolver, and reports each connection that a model asks for. Applications treat
 * that resolver as the database manager that it usually is, so this is one too, and shares the real one's state.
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
	 * The real one may be of a subclass with further methods.
	 *
	 * @param string $method
	 * @param array<mixed> $parameters
	 */
	public function __call($method, $parameters): mixed
	{
		return $this->inner->$method(...$parameters);
	}
}
