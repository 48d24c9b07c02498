<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use Psr\Log\LoggerInterface;
use Psr\Log\NullLogger;

/**
 * Creates the logger behind the lazy proxy. The factory exists because MonologBundle only applies a channel to a logger
 * that is passed as an argument.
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
