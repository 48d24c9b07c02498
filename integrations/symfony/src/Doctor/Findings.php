<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use RedisLock\Common\Support\Host;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Symfony\Config\Dsn;
use RedisLock\Symfony\Config\FailureTransports;
use RedisLock\Symfony\Writes\Databases;

/**
 * Lists everything that the doctor command finds in the application.
 *
 * @internal
 */
final class Findings
{
	/**
	 * @param string|list<string>|null $dsn as in ClientFactory::create()
	 * @param FailureTransports|null $failureTransports null: the application's workers need no failure transport
	 */
	public function __construct(
		#[\SensitiveParameter] private readonly string|array|null $dsn,
		private readonly SettingsCheck $settings,
		private readonly Audit $audit,
		private readonly ?Databases $databases,
		private readonly ?FailureTransports $failureTransports = null,
	) {
	}

	/** @return list<Finding> */
	public function all(): array
	{
		return [
			...$this->ofEmptyDsn(),
			...$this->settings->findings(),
			...$this->audit->findings(),
			...($this->failureTransports?->findings() ?? []),
			...($this->databases?->findings() ?? []),
		];
	}

	/** @return list<Finding> */
	private function ofEmptyDsn(): array
	{
		$hasServers = Dsn::parse(implode(',', (array) $this->dsn))->servers !== [];
		return $hasServers || Host::configured('redislock.servers') ? [] : [new Finding(
			'no-address',
			'problem',
			'redislock.dsn is empty and php.ini sets no server, so the bundle refuses every lock',
			Audit::NAME_A_SERVER,
		)];
	}
}
