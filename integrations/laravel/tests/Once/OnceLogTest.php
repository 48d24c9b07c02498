<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Log;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\LogLines;
use RedisLock\Pdo\Unfenced;
use RuntimeException;

/**
 * What once() logs, under a lock and without one.
 *
 * The writes of log channels, Telescope, Pulse and the common audit packages are exempt from the check for writes on
 * another connection. A retry repeats them.
 */
final class OnceLogTest extends DatabaseTestCase
{
	private function runOnce(bool $isFenced, string $id, Closure $work): ?bool
	{
		return $isFenced
			? $this->runSynchronously(static fn () => Fenced::once($id, $work), [Fenced::writes('a')])
			: Once::run($id, $work);
	}

	private static function job(): ScriptedJob
	{
		return new ScriptedJob(static fn () => null, []);
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testASkipAndAnEarlyPush(bool $isFenced): void
	{
		$this->useDatabase('pgsql');
		config([
			'queue.connections.late' => ['after_commit' => true] + config('queue.connections.redis'),
			'queue.connections.apart' => ['connection' => 'second'] + config('queue.connections.database'),
		]);
		$log = new LogLines();
		$this->runOnce($isFenced, 'safe', static function (): void {
			dispatch(self::job())->onConnection('database');
			dispatch(self::job())->onConnection('sync');
			dispatch(self::job())->onConnection('late');
			dispatch(self::job())->onConnection('redis')->afterCommit();
			Unfenced::run(static fn () => dispatch(self::job())->onConnection('redis') && true);
		});
		dispatch(self::job())->onConnection('redis');
		$this->assertSame([], $log->take());
		foreach (['redis', 'apart'] as $queue) {
			$push = static fn () => dispatch(self::job())->onConnection($queue) && true;
			$this->runOnce($isFenced, $queue, static fn () => [$push(), $push()]);
			$this->assertCount(1, $lines = $log->take());
			$this->assertStringMatchesFormat("warning $queue: %sScriptedJob was queued%safter_commit%s", $lines[0]);
		}
		$this->assertNull($this->runOnce($isFenced, 'safe', $this->fail(...)));
		$this->assertSame(
			['info safe: once() skipped the callback because this ID has already been processed'],
			$log->take(),
		);
	}

	public function testADispatchThatTheCallbackReturnsIsStillWatched(): void
	{
		$this->useDatabase('sqlite');
		$log = new LogLines();
		Once::run('a', static fn () => dispatch(self::job())->onConnection('redis'));
		$this->assertStringContainsString('was queued before', implode($log->take()));
	}

	public function testUsersTextIsNotTakenForAPlaceholder(): void
	{
		$this->useDatabase('sqlite');
		config([
			'logging.channels.stderr.replace_placeholders' => true,
			'database.connections.of {id}' => ['driver' => 'sqlite', 'database' => ':memory:'],
		]);
		$this->useEnvironment('production');
		Log::forgetChannel('stderr');
		Log::withContext(['request-id' => 'replaced']);
		$id = 'POST /orders/{id}/{{id}}/\{request-id}';
		DB::connection('of {id}')->statement('CREATE TABLE audit (n INT)');
		$work = static function (): void {
			DB::connection('of {id}')->transaction(static fn ($db) => $db->table('audit')->insert(['n' => 1]));
			DB::afterCommit(static fn () => throw new RuntimeException());
		};
		rescue(static fn () => Once::run($id, $work), report: false);
		rescue(static fn () => Once::run($id, $work), report: false);
		$log = file_get_contents($this->environment()['TEST_LOG']);
		preg_match('/skipped the id (".*?"), but/', $log, $quotedId);
		preg_match('/on the connection (".*?"), which/', $log, $connection);
		$this->assertSame([$id, 'of {id}'], [json_decode($quotedId[1]), json_decode($connection[1])]);
	}

	#[TestWith([true, 'pgsql'])]
	#[TestWith([false, 'mysql'])]
	public function testAWriteOnAnotherConnection(bool $isFenced, string $kind): void
	{
		$this->useDatabase($kind);
		$this->useEnvironment('production');
		config(['cache.stores.database.connection' => 'second']);
		$log = new LogLines();
		$write = static fn () => DB::connection('second')->table('counters')->where('id', 2)->increment('n');
		$this->runOnce($isFenced, 'safe', static function () use ($write): void {
			DB::connection('main::write')->table('counters')->first();
			DB::connection('second')->table('counters')->first();
			Cache::store('database')->forget('key');
			Unfenced::run($write);
			Once::run('its own', $write, 'second');
			DB::afterCommit($write);
		});
		$write();
		$this->assertSame([], $log->take());
		$fails = static fn () => [$write(), $write(), throw new RuntimeException()];
		$this->assertThrows(fn () => $this->runOnce($isFenced, 'id', $fails), RuntimeException::class);
		$this->assertCount(2, $lines = $log->take());
		$this->assertStringMatchesFormat('warning id: %s connection "second"%sthe ID is flagged%s', $lines[0]);
		$this->assertStringMatchesFormat('warning id: %s connection "second"%sPass that connection%s', $lines[1]);
		$this->runOnce($isFenced, 'next', static fn () => DB::connection('second')->transaction($write));
		$this->assertCount(1, $lines = $log->take());
		$this->assertStringMatchesFormat('warning next: %s connection "second"%sPass that connection%s', $lines[0]);
		$this->assertStringContainsString('a nested Once::run() with an ID of its own', $lines[0]);
	}

	public function testALogThatFailsChangesNothing(): void
	{
		$this->useDatabase('sqlite');
		$log = new LogLines();
		Log::listen(static fn () => throw new RuntimeException());
		$push = static fn () => dispatch(self::job())->onConnection('redis') && true;
		$this->assertSame([true, null], [Once::run('id', $push), Once::run('id', $push)]);
		$this->assertCount(2, $log->take());
	}
}
