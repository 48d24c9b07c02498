<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use Psr\Log\AbstractLogger;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Unfenced;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Tests\Support\Databases;
use RedisLock\Tests\Support\HostileTexts;
use Throwable;

/** once() refuses what its transaction cannot cover. The message gets no retry, which would repeat its payment. */
#[Group('fence')]
final class OnceRefusalTest extends FenceTestCase
{
	private Shop $app;

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	#[TestWith(['sqlite', ['messenger' => ['checkpoints' => false]]])]
	public function testAWriteOnAnotherConnection(string $driver, array $settings = []): void
	{
		$this->start($driver, $settings);
		$callback = function () use (&$refusal): void {
			$this->add(1);
			try {
				$this->other()->insert('audit', ['n' => 1]);
			} catch (CannotFenceException $refusal) {
				// Catching it must not save the ID without the write.
			}
		};
		$fates = $this->consume(fn () => $this->step('id', $callback));
		$outcome = [$fates, $this->app->counters(), $this->other()->fetchOne('SELECT COUNT(*) FROM audit')];
		$this->assertSame([['Refusal'], [0, 0], 0], $outcome);
		$this->assertStringMatchesFormat('%s"other"%sunfenced_tables%sUnfenced::run()', $refusal->getMessage());
	}

	public function testALiteralDoesNotDecideWhetherAStatementOnAnotherConnectionWrites(): void
	{
		$url = str_replace('%', '%%', Shop::url(Databases::dsn('mysql')));
		$this->app = $this->shop('sqlite', [
			'environment' => 'dev',
			'redislock' => ['fence_writes' => true],
			'connections' => ['other' => ['url' => $url]],
		]);
		$ways = ['SELECT LENGTH(%s)' => 'ran', 'DELETE FROM unknown WHERE a = %s' => 'Refusal'];
		// With PCRE's JIT, it takes so many to reach the limit.
		$texts = HostileTexts::upTo(100_000) + ['a million escapes' => str_repeat("a'", 1_100_000)];
		$this->app->handle(function () use ($ways, $texts): void {
			foreach ($ways as $way => $expected) {
				foreach ($texts as $title => $text) {
					$sql = sprintf($way, $this->other()->quote($text));
					try {
						$this->step("$way $title", fn () => $this->other()->fetchOne($sql));
						$outcome = 'ran';
					} catch (Throwable $problem) {
						$outcome = Shop::cause($problem);
					}
					$this->assertSame($expected, $outcome, "$title as a literal in $way");
				}
			}
		});
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAnEntityThatChangesBeforeOnce(string $driver): void
	{
		$this->start($driver);
		$this->assertSame([['handled'], [1, 1]], [$this->consume($this->changeEarly(...)), $this->app->counters()]);
		$this->assertSame([['Refusal'], [1, 1]], [$this->consume($this->changeEarly(...)), $this->app->counters()]);

		// The worker's next message finds an open entity manager.
		$persist = fn () => $this->app->entities->persist(new Note('next'));
		$this->assertSame(['handled'], $this->consume(fn () => $this->step('next', $persist)));
		$this->assertSame(['next'], $this->app->notes());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheWaysToDoItOnPurpose(string $driver): void
	{
		$this->start($driver);
		$this->assertSame(['handled', 'handled'], $this->consume(function (): void {
			$counter = $this->app->entities->find(Counter::class, 1);
			$counter->n = 10;
			$this->app->entities->flush();
			$this->step('outer', function () use ($counter): void {
				$counter->n++;
				$this->step('inner', fn () => $counter->n++);
				$this->other()->insert('listed', ['n' => 1]);
				Unfenced::run(fn () => $this->other()->insert('audit', ['n' => 1]));
				$this->app->queue(new Work());
			});
		}));
		$this->assertSame([[12, 0], ''], [$this->app->counters(), $this->warnings()]);
	}

	public function testALoggerMayWriteOnAnotherConnection(): void
	{
		$this->start('sqlite');
		$logger = new class ($this->other()) extends AbstractLogger {
			public function __construct(private Connection $db)
			{
			}

			public function log($level, $message, array $context = []): void
			{
				$this->db->insert('audit', ['n' => 1]);
			}
		};
		$this->app->handle(fn () => $this->step('id', fn () => [$this->add(1), $logger->info('paid')]));
		$this->assertSame([[1, 0], 1], [$this->app->counters(), $this->other()->fetchOne('SELECT n FROM audit')]);
	}

	public function testALaterFlushDoesNotSaveTheRefusedChange(): void
	{
		$this->start('sqlite');
		$this->app->handle(fn () => $this->step('id', static fn () => null));
		$this->failureOf(fn () => $this->app->handle($this->changeEarly(...)));
		$this->assertSame('EntityManagerClosed', Shop::cause($this->failureOf($this->app->entities->flush(...))));
		$this->assertSame([0, 0], $this->app->counters());
	}

	public function testAPropertyThatAListenerDecryptsIsNoChange(): void
	{
		$this->start('sqlite');
		$counter = $this->app->entities->find(Counter::class, 1);
		$this->app->entities->getEventManager()->addEventListener('preFlush', new class ($counter) {
			public function __construct(private Counter $counter)
			{
			}

			public function preFlush(): void
			{
				$this->counter->n = 0;
			}
		});
		$counter->n = 42;
		$this->app->handle(fn () => $this->step('id', fn () => $this->add(2)));
		$this->assertSame([0, 1], $this->app->counters());
	}

	public function testAGeneratorDoesNotUseUpItsId(): void
	{
		$this->start('sqlite');
		$generator = fn () => yield $this->add(1);
		$problem = $this->failureOf(fn () => $this->app->handle(fn () => $this->step('id', $generator)));
		$this->assertStringContainsString('generator', $problem->getMessage());

		$cursor = fn () => [$this->add(1), $this->app->db->iterateColumn('SELECT 1')][1];
		$this->app->handle(fn () => $this->step('id', $cursor));
		$this->assertSame([1, 0], $this->app->counters());
	}

	private function start(string $driver, array $settings = []): void
	{
		$this->app = $this->shop($driver, [
			'environment' => 'dev',
			'redislock' => $settings + ['fence_writes' => true, 'unfenced_tables' => ['listed']],
			'connections' => ['other' => ['driver' => 'pdo_sqlite', 'memory' => true]],
		]);
		$this->other()->executeStatement('CREATE TABLE audit (n INT); CREATE TABLE listed (n INT)');
	}

	/** @return list<string> the fate of each attempt */
	private function consume(Closure $handler): array
	{
		$this->app->queue(new Work($handler), Shop::stamp());
		return $this->app->consume();
	}

	private function changeEarly(): void
	{
		$this->app->entities->find(Counter::class, 1)->n++;
		$this->step('id', fn () => $this->add(2));
	}

	private function step(string $id, Closure $callback): void
	{
		array_reverse($this->app->service(Checkpoints::class)->locks())[0]->once($id, $callback);
	}

	private function add(int $counter): void
	{
		$this->app->db->executeStatement("UPDATE counters SET n = n + 1 WHERE id = $counter");
	}

	private function other(): Connection
	{
		return $this->app->service('doctrine')->getConnection('other');
	}

	private function warnings(): string
	{
		$isOurs = static fn (array $line): bool => $line['level'] === 'warning' && isset($line['context']['id']);
		return implode("\n", array_column(array_filter($this->app->service('logger')->lines, $isOurs), 'message'));
	}
}
