<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use DomainException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;

/** A callback has charged a card, and then does what development refuses. Production keeps the charge's record. */
#[Group('fence')]
final class OnceInProductionTest extends FenceTestCase
{
	private Shop $app;

	/** @var list<string> */
	private array $events = [];

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	public function testAWriteOnAnotherConnectionIsLogged(): void
	{
		$this->start();
		$other = $this->app->service('doctrine')->getConnection('other');
		$other->executeStatement('CREATE TABLE audit (n INT)');
		$fates = $this->consume(fn () => $this->charge(static fn () => $other->insert('audit', ['n' => 1])));
		$outcome = [$fates, $this->app->notes(), $other->fetchOne('SELECT COUNT(*) FROM audit')];
		$this->assertSame([['handled'], ['charged'], 1], $outcome);
		$this->assertStringContainsString('has written on the connection "other"', $this->logged('warning'));
	}

	#[TestWith(['prod', ['handled', 'handled'], ['charged']])]
	#[TestWith(['dev', ['Refusal'], []])]
	public function testAStampThatDropsAnOption(string $environment, array $fates, array $notes): void
	{
		$this->start($environment);
		$send = fn () => $this->app->queue(new Work(), new LockStamp('b', minHold: 1.0), new LockStamp('b'));
		$fates = str_replace('Refusal', 'IgnoredLockException', $fates);
		$this->assertSame([$fates, $notes], [$this->consume(fn () => $this->charge($send)), $this->app->notes()]);
		$this->assertSame($notes !== [], str_contains($this->logged('warning'), 'option minHold is ignored'));
		$this->assertSame('IgnoredLockException', Shop::cause($this->failureOf($send)));
	}

	#[TestWith(['nowhere', [], ['charge', 'end', 'receipt']])]
	#[TestWith(['in the callback', [], ['charge', 'charge', 'end', 'receipt']])]
	#[TestWith(['after once()', [], ['charge', 'receipt', 'end']])]
	#[TestWith(['after once()', ['doctrine_transaction'], ['charge', 'charge', 'end', 'receipt']])]
	public function testADeferredMessageRunsOnceAfterTheCommit(string $fails, array $middleware, array $events): void
	{
		$this->start(middleware: $middleware);
		$failOnce = static function (string $place) use (&$fails): void {
			if ($place === $fails) {
				$fails = 'nowhere';
				throw new DomainException();
			}
		};
		$this->consume(function () use ($failOnce): void {
			$this->charge(fn () => [$this->defer(fn () => $this->events[] = 'receipt'), $failOnce('in the callback')]);
			$failOnce('after once()');
			$this->events[] = 'end';
		});
		$this->assertSame([$events, ['charged']], [$this->events, $this->app->notes()]);
		$this->assertStringContainsString('has a DispatchAfterCurrentBusStamp inside', $this->logged('warning'));
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testDeferredMessagesKeepTheirOrder(bool $isInFailedMessage): void
	{
		$this->start();
		$pay = fn () => $this->charge(fn () => $this->defer(fn () => $this->events[] = 'paid'));
		$inner = new Work(static fn () => [$pay(), throw new DomainException()]);
		$this->consume(function () use ($isInFailedMessage, $pay, $inner): void {
			$this->defer(fn () => $this->events[] = 'reserved');
			if ($isInFailedMessage) {
				$this->failureOf(fn () => $this->app->dispatch($inner));
			} else {
				$pay();
			}
			$this->defer(fn () => $this->events[] = 'issued');
		});
		$this->assertSame(['charge', 'reserved', 'paid', 'issued'], $this->events);
	}

	public function testALaterSavepointDoesNotDecideOnADeferredMessage(): void
	{
		$this->start(middleware: ['doctrine_transaction']);
		$this->app->db->setNestTransactionsWithSavepoints(true);
		$this->consume(function (): void {
			$db = $this->app->db;
			$db->transactional(fn () => $this->charge(fn () => $this->defer(fn () => $this->events[] = 'receipt')));
			$this->failureOf(static fn () => $db->transactional(static fn () => throw new DomainException()));
			$db->createSavepoint('own');
			$db->rollbackSavepoint('own');
			$db->rollbackSavepoint('own');
		});
		$this->assertSame(['charge', 'receipt'], $this->events);
	}

	public function testTheFailureOfADeferredMessageIsReported(): void
	{
		$this->start();
		$handler = fn () => $this->charge(fn () => $this->defer(static fn () => throw new DomainException('No paper')));
		$this->assertSame('DomainException', Shop::cause($this->failureOf(fn () => $this->app->handle($handler))));
		$this->assertSame(['charged'], $this->app->notes());
		$this->assertStringContainsString('No paper', $this->logged('error'));
	}

	private function start(string $environment = 'prod', array $middleware = []): void
	{
		$this->app = $this->shop('sqlite', [
			'environment' => $environment,
			'once' => true,
			'middleware' => $middleware,
			'connections' => ['other' => ['driver' => 'pdo_sqlite', 'memory' => true]],
		]);
	}

	private function charge(Closure $then): void
	{
		$this->app->service('once')->run('charge', function () use ($then): void {
			$this->events[] = 'charge';
			$this->app->db->insert('notes', ['body' => 'charged']);
			$then();
		});
	}

	private function defer(Closure $handler): void
	{
		$this->app->dispatch(new Work($handler), new DispatchAfterCurrentBusStamp());
	}

	private function consume(Closure $handler): array
	{
		$this->app->queue(new Work($handler), Shop::stamp());
		return $this->app->consume();
	}

	private function logged(string $level): string
	{
		$lines = array_filter($this->app->service('logger')->lines, static fn (array $one) => $one['level'] === $level);
		return implode("\n", array_column($lines, 'message'));
	}
}
