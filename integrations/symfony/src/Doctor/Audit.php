<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use Closure;
use Psr\Log\LoggerInterface;
use Psr\Log\NullLogger;
use RedisLock\Client;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Report;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Symfony\Config\ConfigReports;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Messenger\LockedMessage;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Requirements\Attributes;
use RedisLock\Symfony\Requirements\Requirements;
use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Throwable;

/**
 * Collects the reports of what the bundle does not apply. It logs them during a deployment and when a worker starts,
 * and gives them to doctor. No report connects to a server or fails a command.
 *
 * @internal
 */
final class Audit
{
	/** A warning from every command would make cron send mail. */
	private const COMMANDS = ['cache:clear', 'cache:warmup', 'messenger:consume'];

	public readonly ServerCheck $servers;
	private readonly ConfigReports $config;
	private bool $hasCheckedClient = false;

	/**
	 * @param Closure(): object $client
	 * @param (Closure(): Requirements)|null $requirements
	 */
	public function __construct(
		private readonly Settings $settings,
		private readonly Wiring $wiring,
		private readonly Closure $client,
		private readonly ?Closure $requirements,
		private readonly LoggerInterface $logger,
	) {
		$this->config = new ConfigReports($settings, $wiring);
		$this->servers = new ServerCheck($settings, $wiring, $client);
	}

	/** The factory behind the proxy. Monolog only chooses the channel for a logger that is an argument. */
	public static function logger(?LoggerInterface $logger): LoggerInterface
	{
		return $logger ?? new NullLogger();
	}

	public function onCommand(ConsoleCommandEvent $event): void
	{
		$command = $event->getCommand();
		if ($command === null) {
			return;
		}
		if (in_array($command->getName(), self::COMMANDS, true)) {
			$isProduction = !$this->wiring->isDebug && $this->settings->dsn() !== 'in-memory';
			$this->log(self::collect($this->checks($isProduction)));
		}
	}

	/** A worker that cannot lock must not start, or it would fetch every message in vain. */
	public function onWorkerStart(): void
	{
		Capabilities::checkVersion();
		$this->servers->refuseWorker();
	}

	/** Only for an application without the middleware, because its container cannot know of stamps and subclasses. */
	public function onMessage(WorkerMessageReceivedEvent $event): void
	{
		$message = $event->getEnvelope()->getMessage();
		$isLocked = $event->getEnvelope()->last(LockStamp::class) !== null || $message instanceof LockedMessage
			|| Attributes::of($message::class) !== [];
		if ($isLocked && !$this->wiring->locksMessages) {
			$this->log([ConfigReports::unlocked($message::class)]);
		}
	}

	/** The bundle's services get the client through this method, when they are about to take a lock. */
	public function client(): object
	{
		if ($this->hasCheckedClient) {
			return ($this->client)();
		}
		Capabilities::checkVersion();
		$client = ($this->client)();
		$this->hasCheckedClient = true;
		$this->log(self::collect([fn (): array => $this->ofClient(false), $this->config->ofDsnOptions(...)]));
		return $client;
	}

	/** For `bin/console redislock run`, whose lock should be the application's. */
	public function beforeRun(): void
	{
		$isAboutRun = static fn (Report $report): bool => $report->id !== 'setting-ignored';
		$this->log(array_filter(self::collect([fn (): array => $this->ofClient(true)]), $isAboutRun));
	}

	/** @return list<Finding> */
	public function findings(): array
	{
		$findings = self::collect([...$this->checks(true), fn (): array => $this->ofClient(true)], withCrashes: true);
		if ($this->wiring->usesSemaphores && $this->settings->get('hand_over') === false) {
			// Only a hint, because no setting can do better.
			$findings[] = new Finding(
				'setting-ignored',
				'hint',
				'redislock.hand_over does not apply to semaphores',
				'Do not serialize the key of a semaphore, because it contains the owner token.',
			);
		}
		return array_values(array_column($findings, null, 'what'));
	}

	/** @param array<Report> $reports */
	private function log(array $reports): void
	{
		foreach ($reports as $report) {
			$report->log($this->logger->warning(...));
		}
	}

	/**
	 * @param list<Closure(): iterable<Report>> $checks
	 * @param bool $withCrashes only for doctor. Elsewhere a check may lack a variable, as during a build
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
	 * @param bool $isProduction development and tests replace stores, transports and the extension on purpose, but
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
