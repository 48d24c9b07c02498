<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

use Symfony\Component\Cache\Adapter\AdapterInterface;
use Symfony\Component\Cache\Adapter\TraceableAdapter;
use Symfony\Component\Cache\Adapter\TraceableAdapterEvent;
use Symfony\Contracts\Cache\CacheInterface;

/**
 * Puts a checkpoint before each cache call. The parent forwards all methods that this version of Symfony has.
 *
 * @internal
 */
class CachePool extends TraceableAdapter
{
	public function __construct(AdapterInterface $pool, protected readonly Checkpoints $checkpoints)
	{
		parent::__construct($pool);
	}

	/**
	 * The parent would wrap the callback in a closure, which early expiration cannot send to a worker.
	 *
	 * @param array<mixed>|null $metadata
	 */
	public function get(string $key, callable $callback, ?float $beta = null, ?array &$metadata = null): mixed
	{
		$this->checkpoints->check();
		assert($this->pool instanceof CacheInterface);
		return $this->pool->get($key, $callback, $beta, $metadata);
	}

	protected function start(string $name): TraceableAdapterEvent
	{
		$this->checkpoints->check();
		return new TraceableAdapterEvent();
	}
}
