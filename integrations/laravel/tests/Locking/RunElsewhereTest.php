<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Models\Counter;
use Cluster;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;
use RedisLock\Tests\Support\Php;
use RedisServer;
use Watched;

require_once __DIR__ . '/../../../../tests/php/include/cluster.inc';
require_once __DIR__ . '/../../../../tests/php/include/sentinel.inc';

/** Fenced::run() on other deployments of Redis, and without the extension. */
final class RunElsewhereTest extends RunTestCase
{
	#[TestWith(['cluster'])]
	#[TestWith(['sentinel'])]
	#[TestWith(['quorum'])]
	public function testOnEachDeployment(string $deployment): void
	{
		$this->useDatabase('sqlite');
		$servers = match ($deployment) {
			'cluster' => new Cluster(),
			'sentinel' => new Watched(),
			'quorum' => [RedisServer::start(), RedisServer::start(), RedisServer::start()],
		};
		$dsn = is_array($servers) ? array_map(static fn ($node) => "unix://$node->socket", $servers) : $servers->dsn();
		config(['cache.stores.far' => ['driver' => 'redislock', 'servers' => $dsn], 'redislock.store' => 'far']);
		if ($deployment === 'quorum') {
			$this->store('far')->client()->initializeQuorum();
		}
		$fenced = Fenced::writes('counter:1')->waitFor(0);
		$this->assertThrows(fn () => $fenced->run($this->addTooLate(...)), LostException::class);
		$again = fn () => $fenced->run($this->fail(...));
		$this->assertThrows(static fn () => $fenced->run($again), NotAcquiredException::class);
		$this->database->pdo->exec('UPDATE redislock_fences SET fence = fence - 1');
		$this->assertSame(11, $fenced->run(self::add(...)));

		Route::post('/{counter}', static fn (Counter $counter) => self::add($counter))
			->middleware(['api', FencedRoute::using('counter:{counter}', wait: 0)]);
		$fenced->run(fn () => $this->postJson('/1')->assertConflict());
		$this->postJson('/1')->assertContent('12');
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAFeatureTestNeedsNoExtension(bool $hasPolyfill): void
	{
		$this->useDatabase('mysql');
		$polyfill = ['-d', 'auto_prepend_file=' . dirname(__DIR__, 3) . '/session/tests/polyfill.inc'];
		$test = new Process(
			[...Php::without('redislock'), ...$hasPolyfill ? $polyfill : [], 'feature-test.php'],
			$_SERVER['TEST_APPLICATION'],
			['TEST_DATABASE' => json_encode($this->database->settings())] + getenv(),
		);
		$busy = $hasPolyfill ? '409' : '500 names the polyfill';
		$this->assertSame([0, "200 422 1 503 200 $busy"], [$test->wait(), $test->output()]);
		$this->assertCounters(0, 0);
	}

	public function testThePolyfillHasTheSameExceptions(): void
	{
		$this->useDatabase('sqlite');
		$code = <<<'CODE'
			config(['database.default' => 'sqlite']);
			$fenced = RedisLock\Laravel\Fenced::writes('a')->waitFor(0);
			$add = fn () => DB::table('counters')->where('id', 1)->increment('n');
			$other = new PDO('sqlite:' . getenv('TEST_SQLITE'));
			$overtake = fn () => $other->exec('UPDATE redislock_fences SET fence = fence + 1');
			foreach ([fn () => $fenced->run($add), fn () => [$add(), $overtake(), $add()], $add] as $work) {
				echo rescue(fn () => $fenced->run($work), fn ($problem) => class_basename($problem), false), ' ';
			}
			CODE;
		$process = Process::withPolyfill($code, ['TEST_SQLITE' => $this->database->name]);
		$this->assertSame([0, 'NotAcquiredException LostException 1 '], [$process->wait(), $process->output()]);
		$this->assertCounters(2, 0);
	}
}
