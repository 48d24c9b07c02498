<?php
declare(strict_types=1);

namespace RedisLock;

use RedisLock\Polyfill\Check;
use RedisLock\Polyfill\Ownership;

/** A lock that has room for several holders, first come, first served, as the extension redislock has it. */
final class Semaphore implements CountingSemaphore
{
	use Ownership;

	public function __construct(string $name, int $limit, float $ttl = 30.0, int $weight = 1, ?Client $client = null, bool $autoRelease = true, float $renewFor = 0.0, string|false|null $label = null)
	{
		$limit >= 1 && $limit <= 1000 || Check::refuse('limit', 'must be from 1 to 1000');
		$weight >= 1 && $weight <= $limit || Check::refuse('weight', "must be from 1 to the limit ($limit)");
		$this->describe($name, $ttl, $client, $autoRelease, $renewFor, $label);
		$this->limit = $limit;
		$this->weight = $weight;
	}
}
