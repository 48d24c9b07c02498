<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint\Cache;

use Symfony\Component\Cache\Adapter;

/** @internal */
class RedisAdapter extends Adapter\RedisAdapter
{
	use Pool;
}
