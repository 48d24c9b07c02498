<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use App\Jobs\PayingJob;
use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Closure;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Arr;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\Unfenced;
use RedisLock\Pdo\Writes\UnfinishedException;
use RuntimeException;

/** What becomes of a job that uses once() rightly or wrongly. */
final class OnceRulesTest extends DatabaseTestCase
{
	/** What the program has done that no rollback undoes. */
	private static array $sent = [];

	/**
	 * Each has its outcome in production, and then in development if that differs. An outcome is "ok" or the
	 * exception with which the job has failed, followed by its effects.
	 */
	private static function programs(): iterable
	{
		$once = fn (Closure $callback) => fn () => Fenced::once('a', $callback);
		$release = fn ($job) => Fenced::once('a', fn () => [self::write('order'), $job->release()]);
		$next = fn () => Fenced::once('b', fn () => self::write('packed'));
		$elsewhere = fn () => self::write('log', 'other');

		yield 'release() in the callback' =>
			[fn ($job) => [$release($job), $next()], 'UnfinishedException: order'];
		yield 'the same, and the job catches' =>
			[fn ($job) => rescue(fn () => $release($job)), 'UnfinishedException: order'];
		yield 'the same in a transaction, which is not rolled back' => [
			fn ($job) => DB::transaction(fn () => [$release($job), $next()]),
			'UnfinishedException: order packed',
		];
		yield 'the same in a transaction of another connection' => [
			fn ($job) => DB::connection('other')->transaction(fn () => [$elsewhere(), $release($job)]),
			'UnfinishedException: log log order',
		];
		yield 'release() without a write, before the last call' => [
			fn ($job) => [Fenced::once('a', fn () => $job->release()), $next()],
			'UnfinishedException:',
		];
		yield 'release() in a nested call' =>
			[fn ($job) => [Fenced::once('outer', fn () => $release($job)), $next()], 'UnfinishedException: order'];
		yield 'release() in a callback of run()' => [
			fn ($job) => [Fenced::writes('b')->run(fn () => $release($job)), $next()],
			'UnfinishedException: order',
		];
		yield 'fail() in the callback' => [
			fn ($job) => [Fenced::once('a', fn () => [self::write('order'), $job->fail('declined')]), $next()],
			'ManuallyFailedException: order',
		];
		$losesWork = $once(fn () => DB::afterCommit(fn () => throw new RuntimeException()));
		yield 'lost after-commit work, before the last call' => [
			fn ($job) => [$losesWork(), $next()],
			'UnfinishedException: packed',
		];
		$writes = [
			'a write on another connection' => $elsewhere,
			'the same, and the callback catches' => fn () => rescue($elsewhere),
			'the same in an inner once(), whose caller catches' => fn () => rescue(fn () => Once::run('b', $elsewhere)),
		];
		foreach ($writes as $name => $write) {
			$program = $once(fn () => [self::write('order'), $write()]);
			yield $name => [$program, 'ok: log order', 'CannotFenceException:'];
		}

		yield 'release() after once()' => [
			fn ($job) => Fenced::once('a', fn () => self::write('order')) ? $job->release() : self::write('paid'),
			'ok: order paid',
		];
		yield 'a once() for the other connection' => [$once(fn () => Once::run('b', $elsewhere, 'other')), 'ok: log'];
		yield 'Unfenced::run()' => [$once(fn () => Unfenced::run($elsewhere)), 'ok: log'];
		yield 'unfenced_tables' =>
			[$once(fn () => [config(['redislock.unfenced_tables' => ['notes']]), $elsewhere()]), 'ok: log'];
		yield 'a write there after the commit' => [$once(fn () => DB::afterCommit($elsewhere)), 'ok: log'];
		yield 'a read on another connection' => [$once(fn () => DB::connection('other')->table('notes')->get()), 'ok:'];
		yield 'a pretended write' => [$once(fn () => DB::connection('other')->pretend($elsewhere)), 'ok:'];
		$child = fn () => new ScriptedJob(fn () => self::$sent[] = 'child', [Fenced::writes('b')]);
		yield 'a push in the callback' => [$once(fn () => dispatch($child()) && true), 'ok: child'];
		yield 'a job that skips its middleware' => [$once(fn () => Bus::dispatchNow($child())), 'ok: child'];
		yield 'a generator function' => [$once(fn () => yield self::write('order')), 'LogicException:'];
		yield 'a callback that returns a cursor' =>
			[$once(fn () => [self::write('order'), DB::cursor('SELECT * FROM notes')][1]), 'ok: order'];
		$returning = static fn (Closure $rows) => $once(fn () => [self::write('order'), $rows()->getIterator()][1]);
		yield "a query's cursor" => [$returning(fn () => DB::table('notes')->cursor()), 'ok: order'];
		yield "a relation's cursor" => [$returning(fn () => Counter::find(1)->notes()->cursor()->take(2)), 'ok: order'];
		yield 'lazy rows' => [$returning(fn () => Counter::lazyById()), 'ok: order'];
		yield 'a cursor with work of its own' =>
			[$returning(fn () => Counter::cursor()->map(fn () => self::write('late'))->take(2)), 'LogicException:'];
	}

	#[TestWith(['pgsql', 'redis'])]
	#[TestWith(['mysql', 'database'])]
	#[TestWith(['sqlite', 'redis'])]
	public function testTheRules(string $kind, string $queue): void
	{
		$this->prepare($kind, $queue);
		// The debug flag is on, and this process is a test in each of them.
		$modes = ['production' => 0, 'staging' => 0, 'local' => 1, 'testing' => 1];
		foreach (self::programs() as $name => $row) {
			$program = array_shift($row);
			foreach ($modes as $environment => $column) {
				config(['redislock.unfenced_tables' => [], 'app.debug' => true]);
				$this->app['env'] = $environment;
				$expected = $row[$column] ?? end($row);
				$this->assertSame($expected, $this->outcome($program), "$name, $environment");
			}
		}
	}

	#[TestWith(['pgsql', 'redis'])]
	#[TestWith(['mysql', 'database'])]
	public function testAChainDoesNotShipAnUnpaidOrder(string $kind, string $queue): void
	{
		$this->prepare($kind, $queue);
		Bus::chain([new PayingJob('a'), new PayingJob()])->dispatch();
		Artisan::call('queue:work', ['--stop-when-empty' => true, '--sleep' => 0, '--memory' => 9999]);
		$this->assertSame([0, ['ordered']], [Queue::size(), $this->column('SELECT body FROM notes')]);
		$this->assertCount(1, $failures = $this->column('SELECT exception FROM failed_jobs'));
		$this->assertMatchesRegularExpression('/called release\(\).*outside of once\(\).*--resolve/', $failures[0]);
		// Version 1.9 reads this flag too.
		$this->assertSame([-1], $this->column('SELECT checks FROM redislock_fences WHERE checks < 0'));
	}

	public function testASynchronousJobThatGivesUpStopsItsCaller(): void
	{
		$this->prepare('sqlite', 'redis');
		$this->assertThrows(fn () => PayingJob::dispatchSync('a'), UnfinishedException::class, 'the job stops here');
		$this->assertSame(['ordered'], $this->column('SELECT body FROM notes'));
	}

	public function testASkippedCallDoesNotEndEach(): void
	{
		$this->prepare('sqlite', 'redis');
		$import = fn (array $ids, Closure $once) =>
			collect($ids)->each(fn ($id) => $once($id, fn () => self::write($id)));
		$import(['a'], Once::run(...));
		$import(['a', 'b'], Once::run(...));
		Fenced::writes('a')->run(fn () => $import(['a', 'b', 'c'], Fenced::once(...)));
		$this->assertSame(['a', 'b', 'c'], $this->column('SELECT body FROM notes ORDER BY id'));
	}

	public static function requests(): iterable
	{
		yield 'a success' => [fn () => 'done', 200, 204];
		yield 'a thrown success' => [fn () => abort(response('done')), 200, 204];
		yield 'a returned refusal' => [fn () => response('', 422), 422, 204];
		yield 'a reported exception' => [fn () => report(new RuntimeException()), 200, 204];
		yield 'a crash' => [fn () => throw new RuntimeException(), 500, 500];
		yield 'a thrown refusal' => [fn () => abort(403), 403, 500];
		yield 'an exception that renders itself' => [fn () => throw new class extends RuntimeException {
			public function render()
			{
				return response('', 502);
			}
		}, 502, 500];
	}

	#[DataProvider('requests')]
	public function testTheRetryOfAFailedRequestFails(Closure $controller, int $first, int $second): void
	{
		$this->prepare('sqlite', 'redis');
		foreach (['outer', 'inner'] as $id) {
			Route::aliasMiddleware($id, function ($request, $next) use ($id) {
				Once::run($id, function () use ($request, $next, &$response): void {
					$response = $next($request);
				});
				Once::run("audit of $id", fn () => $response);
				return $response ?? response()->noContent();
			});
		}
		Route::post('/', fn () => [self::write('paid'), $controller()][1])->middleware(['outer', 'inner']);
		$this->assertSame([$first, $second], [$this->postJson('/')->status(), $this->postJson('/')->status()]);
		$this->assertSame(['paid'], $this->column('SELECT body FROM notes'));
		$this->assertNull(Once::run('audit of outer', $this->fail(...)));
	}

	private function prepare(string $kind, string $queue): void
	{
		$this->useDatabase($kind);
		$other = ['driver' => 'sqlite', 'database' => ':memory:'];
		config(['queue.default' => $queue, 'database.connections.other' => $other]);
		DB::connection('other')->statement('CREATE TABLE notes (body text)');
		Schema::create(DB::connection('other')->getPdo());
		$this->collectReports();
	}

	private static function write(string $effect, ?string $connection = null): void
	{
		DB::connection($connection)->table('notes')->insert(['body' => $effect]);
	}

	private function outcome(Closure $program): string
	{
		$end = 'ok';
		$failed = function ($problem) use (&$end): void {
			$end = class_basename($problem);
		};
		dispatch(new ScriptedJob($program, [Fenced::writes('a')], failed: $failed));
		for ($runs = 0; Queue::size() > 0 && $runs < 5; $runs++) {
			$this->workNextJob(config('queue.default'), $this->id, new WorkerOptions(sleep: 0, maxTries: 3));
		}
		$this->assertSame(0, Queue::size());
		$effects = array_splice(self::$sent, 0);
		foreach ([DB::connection(), DB::connection('other')] as $db) {
			array_push($effects, ...$db->table('notes')->pluck('body'));
			$db->table('notes')->delete();
			$db->table('redislock_fences')->delete();
		}
		return implode(' ', ["$end:", ...Arr::sort($effects)]);
	}
}
