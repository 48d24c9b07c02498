<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use Psr\Log\LoggerInterface;
use Psr\Log\NullLogger;

/**
 * Creates the logger behind the lazy proxy. Monolog only chooses the channel for a logger that is an argument.
 *
 * @internal
 */
final class LoggerFactory
{
	public static function create(?LoggerInterface $logger): LoggerInterface
	{
		return $logger ?? new NullLogger();
	}
}
