<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use InvalidArgumentException;
use RedisLock\Client;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Report;
use RedisLock\Symfony\Config\Dsn;
use RedisLock\Symfony\Config\Durations;
use RedisLock\Symfony\Config\Prefix;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Timeouts;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Locks\TaskLease;
use RedisLock\Symfony\LockStore;

/**
 * Decides which of the bundle's settings apply to a resource of framework.lock that has its own DSN or client, and
 * reports the other settings. Applying them would move the resource's keys, or make a call fail that succeeds without
 * them.
 *
 * The bundle's timeout and retry_for apply to such a resource if they are longer than their defaults, unless the DSN or
 * php.ini sets its own.
 *
 * @internal
 */
final class Resources
{
	/** The settings that never apply to a resource with its own DSN or client, and the values that it uses instead. */
	private const STORE_DEFAULTS = [
		'initial_ttl' => Durations::DEFAULTS['initial_ttl'], 'max_wait' => null, 'hand_over' => true,
	];

	/** The largest value that a Client accepts for each of these settings, in seconds. */
	private const TIMEOUTS = ['connect_timeout' => 3600.0, 'timeout' => 3600.0, 'retry_for' => 86400.0];

	public function __construct(private readonly Settings $settings)
	{
	}

	/**
	 * Returns the bundle's connect_timeout, timeout or retry_for if it gives the resource more time than the default,
	 * and null otherwise.
	 */
	public function longer(string $name, Dsn $dsn): ?float
	{
		// Ignore connect_timeout unless timeout is set too. Without a timeout, the resource already tries to connect
		// for as long as Symfony's own store would.
		if ($name === 'connect_timeout' && $this->settings->get('timeout') === null) {
			return null;
		}
		$default = (float) Timeouts::INI_DEFAULTS[$name];
		$maximum = self::TIMEOUTS[$name];
		$limit = $name === 'timeout' && $dsn->readTimeout() > 0.0 ? $dsn->readTimeout() : $maximum;
		$seconds = min((float) $this->settings->get($name), $limit, $maximum);
		return $seconds > $default && Timeouts::setting($name) === null ? $seconds : null;
	}

	/** @return list<Report> */
	public function withDsn(Dsn $dsn): array
	{
		$remedies = [];
		foreach ($this->changedStoreSettings() as $name) {
			if (!$dsn->has($name)) {
				$remedies[$name] = $name === 'hand_over'
					? 'Name a LockStore service there instead, with handOver: false. Give it a Client with the '
						. "resource's current servers and prefix, or old and new workers will not exclude each other. "
						. 'Pass it your other settings too, such as taskLease.'
					: "Add the option $name to that DSN.";
			}
		}
		if ($dsn->prefix() === null && $this->hasOtherPrefix()) {
			$remedies['prefix'] = 'Add the option prefix to that DSN. Use the prefix of php.ini to keep the current '
				. 'keys, because workers with different prefixes do not exclude each other.';
		}
		foreach (array_keys(self::TIMEOUTS) as $name) {
			if ($this->losesTimeout($name, $dsn)) {
				$remedies[$name] = $name === 'retry_for'
					? 'Set redislock.retry_for in php.ini.'
					: "Add the option $name to that DSN.";
			}
		}
		$isOffInIni = ini_get('redislock.persistent') === '';
		if ($this->settings->get('persistent') === false && Timeouts::setting('persistent') === null && !$isOffInIni) {
			$remedies['persistent'] = 'Set redislock.persistent in php.ini.';
		}
		return self::reports('has its own DSN', $remedies);
	}

	/** @return list<Report> */
	public function withClient(): array
	{
		// Do not advise the bundle's own store, because it may use a different server than this Client.
		$remedy = 'Name a LockStore service there instead, and pass it the same Client and the value of the setting.';
		return self::reports('names a Client', array_fill_keys($this->changedStoreSettings(), $remedy));
	}

	/** @return iterable<Report> */
	public function ofEach(Wiring $wiring): iterable
	{
		foreach ($wiring->resources->all() as $resource) {
			if ($resource === Client::class) {
				yield from $this->withClient();
			} elseif (Dsn::isOurs((string) $resource)) {
				yield from $this->withDsn(Dsn::parse($resource));
			}
		}
	}

	/** @return iterable<Report> */
	public function ofUnusedSettings(Wiring $wiring): iterable
	{
		// Count an unresolved DSN (null) as possibly ours, because its environment variable may only be missing here.
		$mayBeOurs = static fn (?string $resource): bool => $resource === null || Dsn::isOurs($resource)
			|| in_array($resource, ['redislock', Client::class, LockStore::class], true);
		$isMigrating = (bool) $this->settings->get('migrate_from.lock');
		$hasTaskLease = $this->settings->get('task_lease') !== null;
		if (!$wiring->usesStore && array_filter($wiring->resources->all(), $mayBeOurs) === []) {
			$others = array_keys(array_filter(['task_lease' => $hasTaskLease, 'migrate_from.lock' => $isMigrating]));
			$remedy = 'Remove the setting, or switch framework.lock to redislock with migrate_from, as described in '
				. "redislock's docs/symfony/lock-component.md. Without migrate_from, old and new workers would not "
				. 'exclude each other.';
			foreach ([...$this->changedStoreSettings(), ...$others] as $name) {
				$what = "redislock.$name is ignored, because no resource of framework.lock uses redislock";
				yield new Report('setting-ignored', $what, $remedy);
			}
		} elseif ($hasTaskLease && Capabilities::hasLocks() && ($isMigrating || !Capabilities::renews())) {
			yield TaskLease::ignored($isMigrating);
		}
		if (!$wiring->usesSemaphores && $this->settings->get('migrate_from.semaphore')) {
			$why = 'no resource of framework.semaphore uses redislock';
			yield Settings::ignored('migrate_from.semaphore', $why, 'Set framework.semaphore to redislock');
		}
	}

	/** @return list<string> */
	private function changedStoreSettings(): array
	{
		$changed = [];
		foreach (self::STORE_DEFAULTS as $name => $default) {
			$value = $this->settings->get($name) ?? $default;
			if ((is_int($value) ? (float) $value : $value) !== $default) {
				$changed[] = $name;
			}
		}
		return $changed;
	}

	/**
	 * Whether the resource ignores one of the bundle's timeouts. A value in the DSN or in php.ini is not reported,
	 * because it is the user's own choice for this resource.
	 */
	private function losesTimeout(string $name, Dsn $dsn): bool
	{
		$seconds = $this->settings->get($name);
		if ($seconds === null || $dsn->has($name) || Timeouts::setting($name) !== null) {
			return false;
		}
		if ($name === 'timeout' && ($dsn->readTimeout() > 0.0 || $dsn->has('read_write_timeout'))) {
			return false;
		}
		return $this->longer($name, $dsn) === null && (float) $seconds !== (float) Timeouts::INI_DEFAULTS[$name];
	}

	private function hasOtherPrefix(): bool
	{
		try {
			$bundle = new Prefix(true, $this->settings->dsn(), $this->settings->get('prefix'));
			return $bundle->get() !== (new Prefix(true))->get();
		} catch (InvalidArgumentException) {
			// Report nothing, because a resource with its own DSN works even if redislock.dsn is invalid.
			return false;
		}
	}

	/**
	 * @param array<string, string> $remedies by setting
	 * @return list<Report>
	 */
	private static function reports(string $kind, array $remedies): array
	{
		return array_map(static fn (string $name, string $remedy): Report => new Report(
			'setting-ignored',
			"redislock.$name does not apply to a resource of framework.lock that $kind",
			$remedy,
		), array_keys($remedies), $remedies);
	}
}
