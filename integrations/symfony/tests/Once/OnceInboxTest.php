<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Symfony\Component\Messenger\Stamp\MessageIdStamp;

/** A locked message on a transport that has an inbox. */
#[Group('fence')]
#[Group('since-symfony-8.2')]
final class OnceInboxTest extends FenceTestCase
{
	private Shop $app;

	protected function setUp(): void
	{
		$messenger = ['identity_stamps' => true, 'transports' => ['async' => ['inbox' => true]]];
		$settings = ['once' => true, 'retries' => 0, 'middleware' => ['doctrine_transaction']];
		$this->app = $this->shop('pgsql', ['messenger' => $messenger, ...$settings]);
		$this->app->other->exec('DROP TABLE IF EXISTS messenger_inbox; CREATE TABLE messenger_inbox '
			. '(consumer TEXT, message_id TEXT, handled_at TIMESTAMP, PRIMARY KEY (consumer, message_id))');
	}

	protected function tearDown(): void
	{
		$this->app->other->exec('DROP TABLE messenger_inbox');
		unset($this->app);
		parent::tearDown();
	}

	public function testTheInboxSkipsARedeliveryAndOnceASecondMessage(): void
	{
		$runs = 0;
		$work = new Work(function ($db) use (&$runs): void {
			$runs++;
			$this->app->service('once')->run('id', fn () => $db->executeStatement('UPDATE counters SET n = n + 1'));
		});
		foreach (['first', 'first', 'second'] as $id) {
			$this->app->queue($work, Shop::stamp(), new MessageIdStamp($id));
		}
		$this->assertSame(['handled', 'handled', 'handled'], $this->app->consume());
		$this->assertSame([2, [1, 1]], [$runs, $this->app->counters()]);
	}

	public function testADeferredMessageThatTheInboxRefusesIsNotSentAfterTheRollback(): void
	{
		$hasRun = false;
		$followUp = new Work(static function () use (&$hasRun): void {
			$hasRun = true;
		});
		$defer = fn () => $this->app->dispatch($followUp, new DispatchAfterCurrentBusStamp());
		$this->app->queue(new Work(fn () => $this->app->service('once')->run('id', $defer)), Shop::stamp());
		$this->assertSame([['LogicException'], false], [$this->app->consume(), $hasRun]);
	}
}
