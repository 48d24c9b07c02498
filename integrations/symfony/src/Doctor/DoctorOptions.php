<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use Closure;
use RedisLock\Common\Console\ClientSettings;
use RedisLock\Common\Console\DoctorInput;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Wiring;
use Throwable;

/**
 * Finds the application's timeouts and TTLs for DoctorInput.
 *
 * @internal
 */
final class DoctorOptions
{
	/** @param Closure(): object $client */
	public function __construct(
		private readonly Settings $settings,
		private readonly Wiring $wiring,
		private readonly Closure $client,
	) {
	}

	/** @return array<string, string> */
	public function environment(): array
	{
		return (new DoctorInput($this->timeouts()))->environment();
	}

	/**
	 * @param list<string> $words the command line, which contains "doctor"
	 * @return list<string> the same with --ttl, unless the user has passed it
	 */
	public function withTtl(array $words): array
	{
		return (new DoctorInput($this->timeouts()))->withTtl($words, [
			$this->wiring->locksMessages ? $this->settings->get('messenger.ttl') : null,
			$this->settings->get('task_lease'),
			$this->settings->get('session.enabled') ? $this->settings->get('session.ttl') : null,
		]);
	}

	/** @return array<string, float> those that the application sets. There are none if its client cannot be created */
	private function timeouts(): array
	{
		try {
			$values = ClientSettings::of(($this->client)());
		} catch (Throwable) {
			return [];
		}
		$timeouts = [];
		foreach (['timeout', 'connect_timeout', 'retry_for'] as $name) {
			if (isset($values[$name]) && ($this->wiring->hasOwnClient || $this->settings->get($name) !== null)) {
				$timeouts[$name] = (float) $values[$name];
			}
		}
		return $timeouts;
	}
}
