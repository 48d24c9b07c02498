<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Closure;

/** A message whose handlers run a test's closures. It can pass through a queue, as long as it stays in this process. */
class Work
{
	/** @var list<list<Closure>> */
	public static array $closures = [];

	private readonly int $index;

	/** @param Closure ...$handlers each gets the connection and the entity manager */
	public function __construct(Closure ...$handlers)
	{
		$this->index = array_push(self::$closures, $handlers) - 1;
	}

	public function run(int $handler, object ...$arguments): mixed
	{
		return (self::$closures[$this->index][$handler] ?? static fn () => null)(...$arguments);
	}
}
