<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Closure;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\Messenger\MessageLock;
use ReflectionProperty;

final class OurLocks implements Locks
{
	/** @var list<MessageLock> */
	private array $held = [];

	public function __construct(private readonly Fenced $fenced)
	{
	}

	public function handle(string $name, ?MessageLock $lock, Closure $work): void
	{
		$this->held[] = $lock;
		try {
			$work();
		} finally {
			array_pop($this->held);
		}
	}

	public function run(string $name, Closure $work): void
	{
		$this->fenced->run($name, fn (MessageLock $lock) => $this->handle($name, $lock, $work), flush: false);
	}

	public function once(string $id, Closure $work): bool
	{
		return end($this->held)->once($id, $work);
	}

	/** Renews the locks now, instead of waiting for the renewal thread. */
	public function noticeLoss(): void
	{
		foreach ($this->held as $lock) {
			(new ReflectionProperty($lock, 'mutex'))->getValue($lock)->renew();
		}
	}
}
