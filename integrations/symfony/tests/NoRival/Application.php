<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Closure;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Clock\MockClock;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Stamp\BusNameStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Messenger\Transport\Receiver\ReceiverInterface;
use Symfony\Component\Messenger\Worker;
use Symfony\Component\Scheduler\Generator\MessageGenerator;
use Symfony\Component\Scheduler\Messenger\SchedulerTransport;
use Symfony\Component\Scheduler\RecurringMessage;
use Symfony\Component\Scheduler\Schedule;
use Throwable;

/** One long-lived process of the application, so a program also meets whatever the previous one has left behind. */
final class Application
{
	public readonly Steps $steps;

	public function __construct(private readonly Kernel $kernel)
	{
		$kernel->boot();
		// Symfony only resets the services that are in use.
		$this->get('doctrine');
		$this->steps = $this->get(Steps::class);
		$events = $this->get('event_dispatcher');
		$events->addListener(WorkerMessageHandledEvent::class, function (WorkerMessageHandledEvent $event): void {
			// A follow-up shows in the audit log or in the mails.
			if ($event->getReceiverName() !== 'later') {
				$this->record(null);
			}
		});
		$events->addListener(WorkerMessageFailedEvent::class, fn ($event) => $this->record($event->getThrowable()));
		$events->addListener(WorkerRunningEvent::class, function (WorkerRunningEvent $event): void {
			if ($event->isWorkerIdle()) {
				$event->getWorker()->stop();
			}
			$this->get('services_resetter')->reset();
		});
	}

	public function get(string $id): object
	{
		return $this->kernel->getContainer()->get($id);
	}

	public function deliver(Program $program): void
	{
		$bus = new BusNameStamp($program->bus);
		$job = new Envelope(new LockedJob($program->steps, $program->lock), [$bus]);
		$dispatch = fn () => $this->get('buses')->dispatch($job);
		$run = fn () => $this->steps->runUnder($program->lock, $program->steps);
		$twice = static fn () => [$run(), $run()];
		$task = new Job([...$program->before, new Step('task', 1, 0, $program->steps)]);
		match ($program->start) {
			'controller' => $this->request(fn () => $this->steps->within('controller', $program->before, $run)),
			'command' => $this->request(fn () => $this->steps->within('command', $program->before, $twice)),
			'synchronous' => $this->request(fn () => $this->steps->within('sender', $program->before, $dispatch)),
			'inTransaction' => $this->request(fn () => $this->steps->entities->wrapInTransaction(
				fn () => $this->steps->within('transaction', $program->before, $dispatch),
			)),
			'queued' => $this->queue($job),
			'scheduled' => $this->schedule($job),
			'scheduledRun' => $this->schedule(new Envelope($task, [$bus])),
		};
	}

	public function deliverWithoutLock(Program $program): void
	{
		$job = new Envelope(new Job($program->steps), [new BusNameStamp($program->bus)]);
		$dispatch = fn () => $this->get('buses')->dispatch($job);
		match ($program->start) {
			'controller' => $this->request(fn () => $this->steps->perform($program->steps)),
			'synchronous' => $this->request($dispatch),
			'inTransaction' => $this->request(fn () => $this->steps->entities->wrapInTransaction($dispatch)),
			'queued' => $this->queue($job),
			'scheduled' => $this->schedule($job),
		};
	}

	public function consume(string $name, ?ReceiverInterface $transport = null): void
	{
		$transports = [$name => $transport ?? $this->get($name)];
		(new Worker($transports, $this->get('buses'), $this->get('event_dispatcher')))->run(['sleep' => 0]);
	}

	public function request(Closure $action): void
	{
		try {
			$action();
			$this->record(null);
		} catch (Throwable $problem) {
			$this->record($problem);
		}
		$this->get('services_resetter')->reset();
	}

	private function queue(Envelope $job): void
	{
		$this->get('buses')->dispatch($job, [new TransportNamesStamp('jobs')]);
		$this->consume('jobs');
	}

	private function schedule(Envelope $job): void
	{
		$schedule = (new Schedule())->add(RecurringMessage::every('1 hour', $job));
		$transport = new SchedulerTransport(new MessageGenerator($schedule, 'default', $clock = new MockClock()));
		$this->consume('scheduler_default', $transport);
		$clock->sleep(3600);
		$this->consume('scheduler_default', $transport);
	}

	private function record(?Throwable $problem): void
	{
		$left = $this->steps->db->isTransactionActive() ? ' in a transaction' : '';
		$outcome = $this->steps->outcome;
		if ($problem !== null) {
			$outcome->errors[count($outcome->trace)] = $problem->getMessage();
		}
		$outcome->trace[] = ($problem === null ? 'done' : Shop::cause($problem)) . $left;
	}
}
