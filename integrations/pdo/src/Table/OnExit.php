<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use Closure;
use Throwable;

/**
 * Cleans up after work that neither returns nor throws. exit() skips catch and finally blocks, but it destroys local
 * variables, and does so before the shutdown functions. Destroying a suspended fiber does the same.
 *
 * @internal
 */
final class OnExit
{
	private readonly int|false $pid;

	private function __construct(private ?Closure $cleanUp)
	{
		$this->pid = self::pid();
	}

	public function __destruct()
	{
		// A forked child shares its parent's connections, and must not roll back there.
		if ($this->cleanUp !== null && $this->pid === self::pid()) {
			($this->cleanUp)();
		}
	}

	/**
	 * @template T
	 * @param callable(): T $work
	 * @param Closure(): mixed $cleanUp must not throw
	 * @return T
	 */
	public static function guard(callable $work, Closure $cleanUp): mixed
	{
		$guard = new self($cleanUp);
		try {
			$result = $work();
		} catch (Throwable $problem) {
			$guard->cleanUp = null;
			throw $problem;
		}
		$guard->cleanUp = null;
		return $result;
	}

	/** Returns false if getmypid() is disabled, as it is on some shared hosts. */
	private static function pid(): int|false
	{
		return function_exists('getmypid') ? getmypid() : false;
	}
}
