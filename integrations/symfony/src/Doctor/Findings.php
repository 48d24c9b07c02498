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
	 * An application that only uses Symfony's own locks needs no fence table, so it gets no hint to create one. Keep
	 * the hint if fence_writes is set, because no worker then looks for the table before a fenced handler begins.
	 */
	private function concernsApplication(Finding $finding): bool
	{
		$isHintToCreate = $finding->severity === 'hint' && $finding->id === 'fence-table-missing';
		return !$isHintToCreate || $this->wiring->takesLocks || !$this->fencesByDefault;
	}
}
