<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Audit;

use Closure;
use Throwable;

/**
 * Gives doctor the application's timeouts and its shortest TTL, so that it does not approve those of php.ini instead.
 *
 * @internal
 */
final class DoctorOptions
{
	/**
	 * For a shorter TTL, such as a session's default, doctor would ask for less than the default timeout. That would
	 * do harm, because the bundle stops waiting out stalls as soon as a timeout is set.
	 */
	private const SHORT_TTL = 6.0;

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
		$timeouts = $this->timeouts();
		$json = json_encode($timeouts, JSON_THROW_ON_ERROR | JSON_PRESERVE_ZERO_FRACTION);
		return $timeouts === [] ? [] : ['REDISLOCK_TIMEOUTS' => $json];
	}

	/**
	 * @param list<string> $words the command line, which contains "doctor"
	 * @return list<string> the same with --ttl, unless the user has passed it
	 */
	public function withTtl(array $words): array
	{
		$ttls = array_filter([
			$this->wiring->locksMessages ? $this->settings->get('messenger.ttl') : null,
			$this->settings->get('task_lease'),
			$this->settings->get('session.enabled') ? $this->settings->get('session.ttl') : null,
		]);
		if (($this->timeouts()['timeout'] ?? 1.0) <= 1.0) {
			$ttls = array_filter($ttls, static fn (mixed $ttl): bool => $ttl >= self::SHORT_TTL);
		}
		if ($ttls !== [] && preg_grep('/^(-v*t|--ttl)/', $words) === []) {
			// The CLI would refuse an invalid TTL, and not get to show SettingsCheck's finding about it.
			$ttl = max(0.01, min(86400.0, min($ttls)));
			array_splice($words, (int) array_search('doctor', $words, true) + 1, 0, ["--ttl=$ttl"]);
		}
		return $words;
	}

	/** @return array<string, float> those that the application sets. There are none if its client cannot be created */
	private function timeouts(): array
	{
		try {
			$values = OwnClient::describe(($this->client)());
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
