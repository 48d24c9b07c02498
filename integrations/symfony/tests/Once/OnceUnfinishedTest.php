<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Table\Unfinished;
use RedisLock\Pdo\Unfenced;
use RedisLock\Symfony\Tests\Fence\Webhook\WebhookTestCase;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;

/** Work that the transaction of once() does not cover: its warning, its refusals, and the marks of ids. */
#[Group('fence')]
final class OnceUnfinishedTest extends WebhookTestCase
{
	public function testTheDuplicateOfAPrefixFailsWithoutARetry(): void
	{
		$this->start('bus');
		$handler = fn () => $this->lock()->once('payment:', $this->charge(...));
		$this->assertSame(['handled'], $this->consume($handler));
		$this->assertSame(['UnfinishedException'], $this->consume($handler));
		$this->assertSame([750, 1], [$this->cents(), $this->sentTo('failed')]);
	}

	public function testAMessageThatLeavesBeforeTheCommitGetsAWarning(): void
	{
		$this->start('bus');
		foreach (['async' => 0, 'sync' => 0, 'broker' => 1, 'elsewhere' => 1] as $transport => $count) {
			$this->service()->run($transport, fn () => [$this->send($transport), $this->send($transport)]);
			$lines = $this->takeLog();
			$this->assertCount($count, $lines, $transport);
			$pattern = "~^warning $transport: .*Work was queued before once\(\) had committed.*doctrine://default~";
			$this->assertSame($lines, preg_grep($pattern, $lines));
		}
		$this->service()->run('allowed', fn () => Unfenced::run(fn () => $this->send('broker')));
		$this->send('broker');
		$this->assertSame([], $this->takeLog());
	}

	#[TestWith(['web'])]
	#[TestWith(['bus'])]
	public function testAWriteOnAnotherConnectionIsRefused(string $environment): void
	{
		$this->start($environment);
		$other = $this->app->service('doctrine')->getConnection('other');
		$other->executeStatement('CREATE TABLE audit (n INT); CREATE TABLE cache_items (n INT)');
		$write = static fn (string $table = 'audit') => $other->insert($table, ['n' => 1]);
		$this->service()->run('quiet', fn () => [
			$this->charge(), $other->fetchOne('SELECT n FROM audit'), $write('cache_items'), Unfenced::run($write),
		]);
		$write();
		$this->assertSame([], $this->takeLog());
		$refusal = $this->failureOf(fn () => $this->service()->run('id', $write));
		$this->assertInstanceOf(CannotFenceException::class, $refusal);
		$this->assertSame(2, $other->fetchOne('SELECT COUNT(*) FROM audit'));
	}

	#[TestWith(['bus', 'pgsql'])]
	#[TestWith(['bus', 'mysql'])]
	#[TestWith(['bus', 'sqlite'])]
	#[TestWith(['prefixed', 'sqlite'])]
	public function testADeferredMessageIsRefusedWithoutARetry(string $environment, string $driver): void
	{
		$this->start($environment, $driver);
		$swallow = fn () => $this->failureOf(fn () => $this->defer('broker'));
		$handler = fn () => $this->lock()->once('id', fn () => [$this->charge(), $swallow()]);
		$this->assertSame(['Refusal'], $this->consume($handler));
		$this->assertSame([1000, 0, 1], [$this->cents(), $this->sentTo('broker'), $this->sentTo('failed')]);

		$corrected = fn () => [$this->lock()->once('id', $this->charge(...)), $this->defer('broker')];
		$this->assertSame(['handled'], $this->consume($corrected));
		$this->assertSame([750, 1], [$this->cents(), $this->sentTo('broker')]);
	}

	public function testSoIsThatOfAHandlerInsideTheCallback(): void
	{
		$this->start('bus');
		$once = fn () => $this->service()->run('id', fn () => $this->send('sync', fn () => $this->defer('broker')));
		$this->assertSame([['Refusal'], 0], [$this->consume($once), $this->sentTo('broker')]);
	}

	public function testADeferredMessageThatRunsBeforeTheCommitIsAccepted(): void
	{
		$this->start('bus');
		$defer = fn () => $this->send('sync', $this->charge(...), new DispatchAfterCurrentBusStamp());
		$this->assertTrue($this->service()->run('id', fn () => $this->send('sync', $defer)));
		$this->assertSame(750, $this->cents());
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testAStoredFlagStopsTheMessageAtItsCall(bool $isFenced): void
	{
		$this->start('bus');
		$this->service()->run('page:1', $this->charge(...));
		$this->other->exec('UPDATE redislock_fences SET checks = ' . Unfinished::Released->value);
		$pages = fn (string ...$ids) => fn () => array_map(
			fn (string $id) => $isFenced
				? $this->lock()->once($id, $this->charge(...))
				: $this->service()->run($id, $this->charge(...)),
			$ids,
		);
		$this->assertSame(['UnfinishedException'], $this->consume($pages('page:1', 'page:2'), $isFenced));
		$this->assertSame(750, $this->cents());
		$this->assertSame(['UnfinishedException'], $this->consume($pages('page:2', 'page:1'), $isFenced));
		$this->assertSame([['handled'], 500], [$this->consume($pages(), $isFenced), $this->cents()]);

		$problem = $this->failureOf(fn () => $this->service()->run('page:1', $this->charge(...)));
		$this->assertStringContainsString('called release()', $problem->getMessage());
		$this->assertSame([false, true], [$this->db->isTransactionActive(), $this->entities->isOpen()]);
	}

	private function defer(string $transport): void
	{
		$this->send($transport, null, new DispatchAfterCurrentBusStamp());
	}

	private function sentTo(string $transport): int
	{
		return count($this->app->service("messenger.transport.$transport")->getSent());
	}
}
