<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use Psr\Log\LoggerInterface;
use RedisLock\Common\Support\Report;
use Symfony\Component\Console\Event\ConsoleCommandEvent;

/**
 * Logs the Audit's reports before the console commands that they concern.
 *
 * @internal
 */
final class CommandWarnings
{
	/** The commands of a deployment or a worker. Other commands do not warn, because cron would mail each warning. */
	private const COMMANDS = ['cache:clear', 'cache:warmup', 'messenger:consume'];

	public function __construct(private readonly Audit $audit, private readonly LoggerInterface $logger)
	{
	}

	public function onCommand(ConsoleCommandEvent $event): void
	{
		if (in_array($event->getCommand()?->getName(), self::COMMANDS, true)) {
			$this->log($this->audit->forDeployment());
		}
	}

	public function beforeRun(): void
	{
		$this->log($this->audit->forRun());
	}

	/** @param array<Report> $reports */
	private function log(array $reports): void
	{
		foreach ($reports as $report) {
			$report->log($this->logger->warning(...));
		}
	}
}
