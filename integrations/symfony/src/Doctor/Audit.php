<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use Closure;
use RedisLock\Client;
use RedisLock\Common\Support\Report;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Symfony\Config\ConfigReports;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Requirements\Requirements;
use Throwable;

/**
 * Collects reports about the settings and options that the bundle ignores. Making a report never connects to a server,
 * or makes a command fail.
 *
 * @internal
 */
final class Audit
{
	private readonly ConfigReports $config;

	/**
	 * @param Closure(): object $client
	 * @param (Closure(): Requirements)|null $requirements
	 */
	public function __construct(
		private readonly Settings $settings,
		private readonly Wiring $wiring,
		private readonly Closure $client,
		private readonly ?Closure $requirements,
	) {
		$this->config = new ConfigReports($settings, $wiring);
	}

	/** @return list<Report> */
	public function forDeployment(): array
	{
		$isProduction = !$this->wiring->isDebug && $this->settings->dsn() !== 'in-memory';
		return self::collect($this->checks($isProduction));
	}

	/** @return list<Report> */
	public function forFirstLock(): array
	{
		// A tenant's client is meant to have other servers, or another prefix, than the settings. Still report it to a
		// test that has asked for the fake.
		$isTenants = $this->wiring->clientMayChange && $this->settings->dsn() !== 'in-memory';
		$applies = static fn (Report $report): bool => !$isTenants || $report->id === 'setting-ignored';
		$ofClient = fn (): array => array_filter($this->ofClient(false), $applies);
		return self::collect([$ofClient, $this->config->ofDsnOptions(...)]);
	}

	/** @return array<Report> for `bin/console redislock run`, which should use the same locks as the application */
	public function forRun(): array
	{
		$isAboutRun = static fn (Report $report): bool => $report->id !== 'setting-ignored';
		return array_filter(self::collect([fn (): array => $this->ofClient(true)]), $isAboutRun);
	}

	/** @return list<Finding> */
	public function findings(): array
	{
		$findings = self::collect([...$this->checks(true), fn (): array => $this->ofClient(true)], withCrashes: true);
		if ($this->wiring->usesSemaphores && $this->settings->get('hand_over') === false) {
			// Report only a hint, because no setting can turn off the hand-over of semaphores.
			$findings[] = new Finding(
				'setting-ignored',
				'hint',
				'redislock.hand_over does not apply to semaphores',
				'Do not serialize the key of a semaphore, because it contains the owner token.',
			);
		}
		return array_values(array_column($findings, null, 'what'));
	}

	/**
	 * @param list<Closure(): iterable<Report>> $checks
	 * @param bool $withCrashes whether to report a check that throws. Only doctor does, because elsewhere an
	 *        environment variable may simply be missing, as during a build
	 * @return list<Report>
	 */
	private static function collect(array $checks, bool $withCrashes = false): array
	{
		$reports = [];
		foreach ($checks as $check) {
			try {
				foreach ($check() as $report) {
					$reports[] = $report;
				}
			} catch (Throwable $crash) {
				if ($withCrashes) {
					$reports[] = Report::ofCrash('A check of the configuration', $crash);
				}
			}
		}
		return $reports;
	}

	/**
	 * @param bool $isProduction whether to report unused settings too. That would mislead in development and tests,
	 *        which replace stores, transports and the extension on purpose, but
	 *        keep the settings of production
	 * @return list<Closure(): iterable<Report>>
	 */
	private function checks(bool $isProduction): array
	{
		$resources = new Resources($this->settings);
		$ofProduction = [
			fn (): iterable => $resources->ofUnusedSettings($this->wiring),
			$this->config->ofMessenger(...),
			$this->config->ofSession(...),
		];
		return [
			fn (): iterable => $resources->ofEach($this->wiring),
			$this->config->ofDsnOptions(...),
			$this->config->ofSwitches(...),
			$this->ofAttributes(...),
			...($isProduction ? $ofProduction : []),
		];
	}

	/** @return iterable<Report> */
	private function ofAttributes(): iterable
	{
		foreach ($this->wiring->messages as $class) {
			yield from $this->requirements?->__invoke()->ignoredOptions()->ofClass($class) ?? [];
		}
	}

	/** @return list<Report> */
	private function ofClient(bool $forTool): array
	{
		$client = $this->wiring->hasOwnClient ? ($this->client)() : null;
		return $client instanceof Client ? $this->config->ofOwnClient($client, $forTool) : [];
	}
}
