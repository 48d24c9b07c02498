<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use Closure;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Http;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Redis;
use PHPUnit\Framework\AssertionFailedError;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Tests\NoRival\Differences;
use RedisLock\Laravel\Tests\NoRival\Locks;
use RedisLock\Laravel\Tests\NoRival\Neighbor;
use RedisLock\Laravel\Tests\NoRival\Order;
use RedisLock\Laravel\Tests\NoRival\Program;
use RedisLock\Laravel\Tests\NoRival\Steps;
use RedisLock\Laravel\Tests\NoRival\Tables;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Tests\Support\NoLockComparison;
use RedisServer;
use Throwable;

/**
 * If nobody else takes its lock or changes its rows, a program ends as it does under Laravel's own lock. Each generated
 * program runs under both locks: undisturbed, with a restart of Redis or an expiry between two steps, with an outage
 * that spans a step, and beside another worker.
 *
 * TEST_SEED chooses the first program, and TEST_PROGRAMS how many run on each database. A failure names the values that
 * repeat it. To add a step, name it in NoRival/Program, and perform it in NoRival/Steps. NoRival/Differences lists the
 * intended differences.
 */
final class NoRivalTest extends DatabaseTestCase
{
	private RedisServer $lockServer;

	private CounterDatabase $ledger;

	private Steps $steps;

	/** @var list<string> the exceptions and failed jobs of the current run */
	private array $exceptions = [];

	/** @var array<string, true> the faults of which a holder has learned */
	private array $noticed = [];

	protected function tearDown(): void
	{
		parent::tearDown();
		unset($this->lockServer, $this->ledger, $this->steps);
	}

	#[TestWith(['pgsql', 1000])]
	#[TestWith(['mysql', 2000])]
	#[TestWith(['sqlite', 3000])]
	public function testAProgramEndsAsUnderLaravelsLock(string $kind, int $defaultSeed): void
	{
		$this->prepare($kind);
		$first = (int) (getenv('TEST_SEED') ?: $defaultSeed);
		$count = (int) (getenv('TEST_PROGRAMS') ?: (getenv('TEST_LONG') ? 210 : 21));
		$failures = [];
		for ($seed = $first; $seed < $first + $count && count($failures) < 20; $seed++) {
			array_push($failures, ...$this->compare(new Program($seed)));
		}
		$this->assertSame(0, count($failures), implode("\n\n", $failures));
		$unnoticed = array_diff(['restart', 'expiry', 'outage'], array_keys($this->noticed));
		$this->assertSame([], $count < 10 ? [] : $unnoticed, 'No holder has learned of these faults');
	}

	/** @return list<string> a description of each disturbance under which the outcomes differ */
	private function compare(Program $program): array
	{
		$moment = null;
		$with = function (Closure $fault, Locks $locks) use ($program, &$moment): array {
			$moment ??= $program->choosePause($this->steps->pauses);
			$pause = static fn (int $number) => $number === $moment ? $fault() : null;
			return $this->outcome($program, new Steps($locks, $pause));
		};
		$runs = [
			'undisturbed' => fn (Locks $locks) => $this->outcome($program, new Steps($locks, static fn () => null)),
			'with a restart' => fn (Locks $locks) => $with($this->restart(...), $locks),
			'with an expiry' => fn (Locks $locks) => $with($this->expire(...), $locks),
			'with an outage' => fn (Locks $locks) => $with($this->planOutage(...), $locks),
			'beside a worker' => fn (Locks $locks) => $this->besideWorker($program, $locks),
		];
		$failures = [];
		foreach ($runs as $name => $run) {
			$ours = $run(Locks::Ours);
			$expected = $run(Locks::Laravels);
			// MySQL locks a gap when it rolls an insert back to a savepoint. The neighbor then waits under both locks.
			$neighbor = preg_grep('/^paid$|Lock wait timeout/', $expected['neighbor'], PREG_GREP_INVERT);
			$unplanned = [...array_diff($expected['exceptions'], [Steps::MISHAP, 'failed']), ...$neighbor];
			$this->assertSame([], $unplanned, "This program is not correct, $name: $program");
			$lines = [];
			foreach ($expected as $part => $value) {
				if ($ours[$part] !== $value && !Differences::allow($program, $part, $ours[$part], $value)) {
					$lines[] = "  $part: " . NoLockComparison::firstDifference($value, $ours[$part]);
				}
			}
			if ($lines !== []) {
				$failures[] = "TEST_SEED=$program->seed TEST_PROGRAMS=1, $name: $program\n" . implode("\n", $lines);
			}
		}
		return $failures;
	}

	private function restart(): void
	{
		$this->lockServer->restart();
		$this->noticeLoss('restart');
	}

	/** Unlike a restart, this leaves the holder's own fencing token in Redis. */
	private function expire(string $fault = 'expiry'): void
	{
		$redis = $this->lockServer->connect();
		foreach (preg_grep('/}:redislock:fence/', $redis->command('KEYS', '*'), PREG_GREP_INVERT) as $key) {
			$redis->command('PEXPIREAT', $key, '1');
		}
		$this->noticeLoss($fault);
	}

	/** The lease has run out, and Redis stays away for the whole next step. */
	private function planOutage(): void
	{
		$this->steps->aroundNextStep = function (Closure $step): mixed {
			$this->expire('outage');
			$this->lockServer->kill();
			try {
				return $step();
			} finally {
				$this->lockServer->boot();
			}
		};
	}

	/** Does now what the renewal thread would do ten seconds later. */
	private function noticeLoss(string $fault): void
	{
		foreach (RunningLock::all() as $running) {
			if (!$running->lock->renew()) {
				$this->noticed[$fault] = true;
			}
		}
	}

	private function besideWorker(Program $program, Locks $locks): array
	{
		$tell = function (string $word): mixed {
			Redis::connection('test')->rpush("$this->id:neighbor", $word);
			return $this->hear()[0];
		};
		Neighbor::neverWait();
		$tell($locks->value);
		// SQLite has only one writer, so the worker would wait for a transaction of the program under either lock.
		$step = fn () => $this->database->driver === 'sqlite' && DB::transactionLevel() > 0 ? null : $tell('step');
		return $this->outcome($program, new Steps($locks, $step), static fn () => $tell('finish'));
	}

	/**
	 * @param (Closure(): list<string>)|null $finishNeighbor
	 * @return array<string, list<mixed>>
	 */
	private function outcome(Program $program, Steps $steps, ?Closure $finishNeighbor = null): array
	{
		$this->steps = $steps;
		$steps->locks->install();
		$this->resetRows();
		try {
			$answer = $steps->enter($program, $this->request(...));
		} catch (Throwable $problem) {
			throw_if($problem instanceof AssertionFailedError, $problem);
			$answer = $problem::class;
			$this->exceptions[] = $problem->getMessage();
		}
		for ($jobs = 0; $jobs < 100 && $this->column('SELECT 1 FROM jobs') !== []; $jobs++) {
			$this->workNextJob('database', $this->id, new WorkerOptions(sleep: 0, maxTries: 2));
		}
		$neighbor = $finishNeighbor?->__invoke() ?? [];
		return [
			'answer' => [$answer, DB::transactionLevel()],
			'exceptions' => $this->exceptions,
			'neighbor' => $neighbor,
			'charges' => $steps->charges,
			'results' => $steps->results,
			'follow-ups' => $steps->followUps,
			'unique follow-ups' => $steps->uniqueFollowUps,
			...Tables::dump($this->database->pdo),
			'ledger' => [DB::connection('ledger')->table('counters')->where('id', 1)->value('n')],
		];
	}

	private function request(string $path): array
	{
		$response = $this->postJson($path);
		if ($response->exception !== null) {
			$this->exceptions[] = $response->exception->getMessage();
		}
		return [$response->status(), $response->getContent()];
	}

	private function prepare(string $kind): void
	{
		$this->useDatabase($kind);
		$this->useEnvironment('production');
		$this->ledger = new CounterDatabase('sqlite');
		$this->lockServer = RedisServer::start();
		config([
			'app.debug' => false,
			'database.connections.ledger' => $this->ledger->settings(),
			'database.redis.default' => ['host' => $this->lockServer->socket, 'port' => 0],
		]);
		$this->app->forgetInstance('redis');
		Redis::clearResolvedInstances();
		Tables::create();
		Order::updated(fn (Order $order) => $this->steps->updated($order));
		Queue::exceptionOccurred(fn ($event) => $this->exceptions[] = $event->exception->getMessage());
		Queue::failing(fn () => $this->exceptions[] = 'failed');
		Http::fake();
		$settings = var_export(config()->getMany(['database', 'cache', 'queue']), true);
		$serve = Neighbor::class . "::serve('$this->id');";
		$this->phpProcess('-r', Process::EVALUATE, "config($settings); app()['env'] = 'production'; $serve");
	}

	private function resetRows(): void
	{
		$this->exceptions = [];
		$this->ledger->pdo->exec('UPDATE counters SET n = 0');
		Tables::reset();
	}
}
