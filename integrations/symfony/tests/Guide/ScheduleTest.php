<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

use DateTimeImmutable;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use Symfony\Component\Messenger\Message\RedispatchMessage;
use Symfony\Component\Scheduler\Generator\MessageContext;
use Symfony\Component\Scheduler\RecurringMessage;
use Symfony\Component\Scheduler\Schedule;
use Symfony\Component\Scheduler\Trigger\CallbackMessageProvider;

/** The schedule of docs/symfony/messages.md. DocsTest compares the page with this file. */
#[Group('scheduler')]
final class ScheduleTest extends TestCase
{
	public function testEachRunSendsItsOwnDayToTheQueue(): void
	{
		$schedule = new Schedule();
		$schedule->add(RecurringMessage::every('1 day', new CallbackMessageProvider(fn (MessageContext $run) => [
			new RedispatchMessage(new ChargeInterest($run->triggeredAt->format('Y-m-d')), 'async'),
		]), from: '03:00'));
		[$recurring] = $schedule->getRecurringMessages();
		$trigger = $recurring->getTrigger();
		$time = new DateTimeImmutable('2100-01-01 12:00');
		foreach (['2100-01-02', '2100-01-03'] as $day) {
			$time = $trigger->getNextRunDate($time);
			$messages = $recurring->getMessages(new MessageContext('default', $recurring->getId(), $trigger, $time));
			$this->assertEquals([new RedispatchMessage(new ChargeInterest($day), 'async')], [...$messages]);
		}
	}
}
