<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use Closure;
use Fiber;
use LogicException;
use PDO;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Unfenced;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Pdo\Writes\Scope;
use RuntimeException;
use Throwable;

/** Which writes belong to a stale job, and how that job ends. Its queue only retries it after an exception. */
final class ScopeTest extends TestCase
{
	private PDO $pdo;

	private FencedConnection $fenced;

	protected function setUp(): void
	{
		$this->pdo = new PDO('sqlite::memory:');
		Schema::create($this->pdo);
		$this->pdo->exec('CREATE TABLE writes (id INT)');
		(new FenceGuard($this->pdo))->claim('a', 6);
		$table = new FenceTable($this->pdo, FenceGuard::DEFAULT_TABLE, '');
		$this->fenced = new FencedConnection($table, 'main', static fn () => false);
	}

	public static function jobs(): iterable
	{
		$stale = StaleFenceException::class;
		$catching = static fn (Closure $then) => static function (Closure $write) use ($then): void {
			try {
				$write();
			} catch (StaleFenceException $rejection) {
				$then($rejection);
			}
		};
		yield 'swallows its rejection' => [$catching(static fn () => null), $stale, 0];
		yield 'hides it' => [$catching(static fn () => throw new LogicException()), $stale, 0];
		yield 'hides it behind two exceptions' =>
			[$catching(static fn () => throw new LogicException('', 0, new LogicException())), $stale, 0];
		yield 'wraps it' => [
			$catching(static fn ($cause) => throw new RuntimeException('', 0, $cause)), RuntimeException::class, 0,
		];
		yield 'fails before it writes' => [static fn () => throw new LogicException(), LogicException::class, 0];
		yield 'has told its queue what to do' => [$catching(static fn () => null), null, 0, true];
		yield 'writes unfenced' => [Unfenced::run(...), null, 1];
		yield 'writes after Unfenced::run()' =>
			[static fn (Closure $write) => [Unfenced::run($write), $write()], $stale, 1];
		yield 'writes in a fiber' => [static fn (Closure $write) => (new Fiber($write))->start(), $stale, 0];
		yield 'writes while another fiber is unfenced' => [static function (Closure $write): void {
			$fiber = new Fiber(static fn () => Unfenced::run(Fiber::suspend(...)));
			$fiber->start();
			$write();
		}, $stale, 0];
		yield 'runs a healthy job inside' => [static function (Closure $write): void {
			Scope::open([new Claim('b', 5)], ['main'])->run($write, static fn () => false);
		}, $stale, 0];
	}

	#[DataProvider('jobs')]
	public function testAStaleJobThat(Closure $job, ?string $error, int $writes, bool $isSettled = false): void
	{
		$thrown = null;
		try {
			Scope::open([new Claim('a', 5)], ['main'])->run(fn () => $job($this->write(...)), fn () => $isSettled);
		} catch (Throwable $problem) {
			$thrown = $problem::class;
		}
		$this->assertSame([$error, $writes], [$thrown, $this->writes()]);

		$this->write();
		$this->assertSame($writes + 1, $this->writes(), 'the worker can write after the job');
	}

	public function testAJobDoesNotFenceOtherConnections(): void
	{
		$job = static fn (Closure $work) => Scope::open([], ['main'])->run($work, static fn () => false);
		Scope::open([new Claim('a', 5)], ['other'])->run(fn () => $job($this->write(...)), static fn () => false);
		$this->assertSame(1, $this->writes());
	}

	public function testAJobInAnotherFiberDoesNotHideALaterJobsClaim(): void
	{
		$other = new Fiber(static fn () => Scope::open([], ['main'])->run(Fiber::suspend(...), static fn () => false));
		$other->start();
		$this->expectException(StaleFenceException::class);
		Scope::open([new Claim('a', 5)], ['main'])->run($this->write(...), static fn () => false);
	}

	/** Like Laravel, this bypasses the fence unless a job uses the connection. */
	private function write(): void
	{
		$sql = 'INSERT INTO writes VALUES (1)';
		if (Scope::covers('main')) {
			$this->fenced->statement($sql, fn () => $this->pdo->exec($sql));
		} else {
			$this->pdo->exec($sql);
		}
	}

	private function writes(): int
	{
		return $this->pdo->query('SELECT COUNT(*) FROM writes')->fetchColumn();
	}
}
