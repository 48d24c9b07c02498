<?php
declare(strict_types=1);

namespace RedisLock\Symfony;

/** @deprecated Use RedisLockSymfonyBundle, which Symfony Flex registers automatically. */
final class RedisLockBundle extends RedisLockSymfonyBundle
{
}
