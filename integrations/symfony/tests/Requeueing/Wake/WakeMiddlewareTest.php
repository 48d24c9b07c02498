<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use Closure;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\DependencyInjection\MiddlewarePass;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Requeueing\SnoozingSerializer;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\BusNameStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;

/** A middleware that runs before our lock may hold a lock of its own until the requeued message has passed it again. */
#[Group('fence')]
final class WakeMiddlewareTest extends WakeTestCase
{
	#[TestWith(['pgsql', false])]
	#[TestWith(['mysql', false])]
	#[TestWith(['sqlite', false])]
	#[TestWith(['pgsql', true])]
	public function testAMessageIsNotWokenBeforeItsMiddlewareHasEnded(string $driver, bool $namesTheLock): void
	{
		$other = $this->start($driver);
		// This message sets the flag, without which a release would not look for snoozed messages.
		$this->snooze($other, ['earlier']);
		$this->endDelays();
		$other->consume();

		$app = $this->another(middleware: ['hook', MiddlewarePass::MIDDLEWARE]);
		$lock = $this->hold();
		$other->send('A', 'php', $namesTheLock ? new DelayStamp(0) : new LockStamp('a'));
		$hook = $app->service('hook');
		$hook->around = static function (Envelope $envelope, Closure $next) use ($lock, $other, &$early) {
			$requeued = $next($envelope->with(new LockStamp('a')));
			$lock->release();
			$other->send('holder');
			$early = $other->consume();
			return $requeued;
		};
		$app->consume(limit: 1);
		$this->assertSame(1, $early, 'only the holder is received meanwhile');
		$this->assertSame(1, $other->consume(), 'the worker wakes the message when it has finished');
		$this->assertSame(['earlier', 'holder', 'A'], $other->probe->handled);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testAStampThatContainsAMarkerKeepsItsText(string $driver): void
	{
		$this->start($driver);
		$app = $this->another(middleware: ['hook', MiddlewarePass::MIDDLEWARE]);
		$lock = $this->hold($name = SnoozingSerializer::PENDING);
		$texts = [$tag = SnoozingSerializer::tag($name), "\"$tag\"", "\"$name\""];
		$stamps = array_map(static fn (string $text) => new BusNameStamp($text), $texts);
		$app->send('A', 'json', new LockStamp($name), ...$stamps);
		$this->assertSame(1, $app->consume('json'));
		$lock->release();
		$app->send('holder', 'php', new LockStamp($name));
		$app->consume();

		[$woken] = [...$app->service('messenger.transport.json')->get()];
		$this->assertEquals([$stamps, $name], [$woken->all(BusNameStamp::class), $woken->last(LockStamp::class)->name]);
	}

	public function testMiddlewareBehindTheLockCostsNoFurtherWrite(): void
	{
		$this->start();
		$app = $this->another(middleware: ['hook']);
		$this->snooze($app, ['A']);
		$this->assertSame([], preg_grep('/REPLACE/', $app->probe->statements));
		$app->send('holder');
		$this->assertSame(2, $app->consume());
	}
}
