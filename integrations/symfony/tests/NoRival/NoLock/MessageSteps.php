<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\NoLock;

use RedisLock\Symfony\Tests\NoRival\Job;
use RedisLock\Symfony\Tests\NoRival\Step;
use Symfony\Component\DependencyInjection\Attribute\Autowire;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\BusNameStamp;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\StampInterface;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** The steps that dispatch messages without a lock. A step's row chooses the bus. */
final class MessageSteps
{
	public const NAMES = ['deferMany', 'sendBatch', 'sendFailingBatch'];

	public const BLOCKS = ['handleNow', 'handleDeferred', 'handleInWorker', 'handleItemNow', 'handleInBatch'];

	/** How many messages a step for many of them dispatches. */
	public int $size;

	public function __construct(#[Autowire(service: 'buses')] private readonly MessageBusInterface $buses)
	{
	}

	public function deferMany(Step $step): void
	{
		for ($number = 0; $number < $this->size; $number++) {
			$this->dispatch($step, new Job([new Step('mail', 1, $number)]), new DispatchAfterCurrentBusStamp());
		}
	}

	public function sendBatch(Step $step): void
	{
		$this->sendItems($step, [new Step('defer', 1, $step->amount)]);
	}

	public function sendFailingBatch(Step $step): void
	{
		$this->sendItems($step, [new Step('failOnce', 1, $step->amount)]);
	}

	public function handleNow(Step $step): void
	{
		$this->dispatch($step, new Job($step->inner));
	}

	public function handleDeferred(Step $step): void
	{
		$this->dispatch($step, new Job($step->inner), new DispatchAfterCurrentBusStamp());
	}

	public function handleInWorker(Step $step): void
	{
		$this->dispatch($step, new Job($step->inner), new TransportNamesStamp('later'));
	}

	public function handleItemNow(Step $step): mixed
	{
		return $this->dispatch($step, new Item($step->inner))->last(HandledStamp::class)->getResult();
	}

	public function handleInBatch(Step $step): void
	{
		$this->sendItems($step, $step->inner);
	}

	/** @param list<Step> $special what one of the items does. The others only write a line */
	private function sendItems(Step $step, array $special): void
	{
		$count = intdiv($this->size, 2);
		for ($number = 0; $number < $count; $number++) {
			$steps = [new Step('audit', 1, $number), ...$number === $step->amount % $count ? $special : []];
			$this->dispatch($step, new Item($steps, $step->amount % 2 === 0), new TransportNamesStamp('later'));
		}
	}

	private function dispatch(Step $step, object $message, StampInterface ...$stamps): Envelope
	{
		$bus = new BusNameStamp($step->row === 1 ? 'plain' : 'transactional');
		return $this->buses->dispatch(new Envelope($message, [$bus, ...$stamps]));
	}
}
