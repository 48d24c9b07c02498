<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Http;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Redis;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\AssertionFailedError;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Tests\NoRival\Differences;
use RedisLock\Laravel\Tests\NoRival\Locks;
use RedisLock\Laravel\Tests\NoRival\Neighbor;
use RedisLock\Laravel\Tests\NoRival\Order;
use RedisLock\Laravel\Tests\NoRival\Program;
use RedisLock\Laravel\Tests\NoRival\Steps;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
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
					$lines[] = "  $part: " . self::firstDifference($value, $ours[$part]);
				}
			}
			if ($lines !== []) {
				$failures[] = "TEST_SEED=$program->seed TEST_PROGRAMS=1, $name: $program\n" . implode("\n", $lines);
			}
		}
		return $failures;
	}

	private static function firstDifference(array $expected, array $ours): string
	{
		for ($index = 0; ($expected[$index] ?? null) === ($ours[$index] ?? null);) {
			$index++;
		}
		$show = static fn (array $list) => json_encode($list[$index] ?? null, JSON_UNESCAPED_SLASHES);
		return "item $index is " . $show($ours) . ' instead of ' . $show($expected);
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
			$answer = $this->enter($program, $steps);
		} catch (Throwable $problem) {
			throw_if($problem instanceof AssertionFailedError, $problem);
			$answer = $problem::class;
			$this->exceptions[] = $problem->getMessage();
		}
		for ($jobs = 0; $jobs < 100 && $this->column('SELECT 1 FROM jobs') !== []; $jobs++) {
			$this->workNextJob('database', $this->id, new WorkerOptions(sleep: 0, maxTries: 2));
		}
		$neighbor = $finishNeighbor?->__invoke() ?? [];
		$rows = fn (string $sql): array => $this->database->pdo->query($sql)->fetchAll(\PDO::FETCH_NUM);
		return [
			'answer' => [$answer, DB::transactionLevel()],
			'exceptions' => $this->exceptions,
			'neighbor' => $neighbor,
			'charges' => $steps->charges,
			'results' => $steps->results,
			'follow-ups' => $steps->followUps,
			'unique follow-ups' => $steps->uniqueFollowUps,
			'orders' => $rows('SELECT * FROM orders ORDER BY id'),
			'lines' => $rows('SELECT l.* FROM ' . DB::getQueryGrammar()->wrap('lines') . ' l ORDER BY id'),
			'payments' => $rows('SELECT order_id, reference FROM payments ORDER BY order_id, reference'),
			'ledger' => [DB::connection('ledger')->table('counters')->where('id', 1)->value('n')],
			'queued jobs' => $rows('SELECT attempts FROM jobs'),
		];
	}

	private function enter(Program $program, Steps $steps): mixed
	{
		$work = static fn (Order $order) => $steps->perform($program->steps, $order);
		$run = static fn (Order $order) => $steps->locks->run('order:1', static fn () => $work($order));
		$job = static fn () => $steps->locks
			->job('order:1', static fn (ScriptedJob $job) => $work($job->data), Order::with('lines')->find(1));
		return match ($program->entry) {
			'queued job' => (bool) dispatch($job()),
			'synchronous job' => (bool) dispatch_sync($job()),
			'synchronous job in a transaction' => DB::transaction(static fn () => (bool) dispatch_sync($job())),
			'dispatchNow' => Bus::dispatchNow($job()),
			'run()' => $run(Order::find(1)),
			'observer with run()' => $steps->observe(Order::find(1), $run),
			'route' => $this->request($steps->locks, $work),
		};
	}

	private function request(Locks $locks, Closure $work): array
	{
		Route::post('/orders/{order}', static fn (Order $order) => tap($order, $work))
			->middleware(['api', $locks->routeMiddleware()]);
		$response = $this->postJson('/orders/1');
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
		$schema = DB::getSchemaBuilder();
		$schema->create('orders', static fn ($table) => [
			$table->id(),
			$table->integer('cents'),
			$table->text('state'),
			$table->json('tags'),
			$table->decimal('rate')->default(1),
			$table->boolean('is_open')->default(true),
			$table->dateTime('due_at')->default('2026-01-01 00:00:00'),
		]);
		$schema->create('lines', static fn ($table) => [
			$table->id(),
			$table->integer('order_id'),
			$table->text('sku'),
		]);
		$schema->create('payments', static fn ($table) => [
			$table->id(),
			$table->integer('order_id')->index(),
			$table->string('reference'),
		]);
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
		DB::transaction(static function (): void {
			array_map(static fn ($table) => DB::table($table)->delete(), ['orders', 'lines', 'payments', 'jobs']);
			foreach ([1, 2] as $id) {
				DB::table('orders')->insert(['id' => $id, 'cents' => 0, 'state' => 'new', 'tags' => '[]']);
				DB::table('lines')->insert(['id' => $id, 'order_id' => 1, 'sku' => 'book']);
			}
		});
	}
}
