<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use Closure;
use Psr\Log\LoggerInterface;
use RedisLock\Client;
use RedisLock\Common\Support\Capabilities;

/**
 * Gives the Client service to a service of the bundle that is about to take a lock. The first call logs each of the
 * bundle's settings that this client ignores.
 *
 * @internal
 */
final class CheckedClient
{
	private bool $isChecked = false;

	/** @param Closure(): object $client */
	public function __construct(
		private readonly Closure $client,
		private readonly Audit $audit,
		private readonly LoggerInterface $logger,
	) {
	}

	public function get(): object
	{
		if ($this->isChecked) {
			return ($this->client)();
		}
		Capabilities::checkVersion();
		$client = ($this->client)();
		$this->isChecked = true;
		foreach ($this->audit->forFirstLock() as $report) {
			$report->log($this->logger->warning(...));
		}
		return $client;
	}
}
