<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use RedisLock\Pdo\Console\Finding;
use RedisLock\Symfony\Config\FailureTransports;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Writes\Databases;

/**
 * Lists everything that the doctor command finds in the application.
 *
 * @internal
 */
final class Findings
{
	/** @param FailureTransports|null $failureTransports null: the application's workers need no failure transport */
	public function __construct(
		private readonly ServerCheck $servers,
		private readonly SettingsCheck $settings,
		private readonly Audit $audit,
		private readonly Wiring $wiring,
		private readonly bool $fencesByDefault,
		private readonly ?Databases $databases,
		private readonly ?FailureTransports $failureTransports = null,
	) {
	}

	/** @return list<Finding> */
	public function all(): array
	{
		return [
			...$this->servers->findings(),
			...$this->settings->findings(),
			...$this->audit->findings(),
			...($this->failureTransports?->findings() ?? []),
			...array_filter($this->databases?->findings() ?? [], $this->concernsApplication(...)),
		];
	}

	/**
	 * Whether to show a finding. The hint to create the fence table is hidden from an application that only uses
	 * Symfony's own locks. It is still shown if fence_writes is set, because workers then do not check for the table
	 * before a fenced handler begins.
	 */
	private function concernsApplication(Finding $finding): bool
	{
		$isHintToCreate = $finding->severity === 'hint' && $finding->id === 'fence-table-missing';
		return !$isHintToCreate || $this->wiring->takesLocks || !$this->fencesByDefault;
	}
}
