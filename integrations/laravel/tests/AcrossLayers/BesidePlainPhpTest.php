<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Closure;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Support\Facades\Queue;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\Fenced as PlainFenced;
use RedisLock\Pdo\StaleFenceException;

/** Laravel and the call of redislock/pdo share a lock, a fence table and its IDs. */
final class BesidePlainPhpTest extends RunTestCase
{
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testEachKeepsTheOtherOutAndRejectsItsLateWrite(string $kind): void
	{
		$this->useDatabase($kind);
		$plainly = fn (Closure $work) => $this->plain()->run('counter:1', $work, wait: 0.0);
		$this->assertThrows(fn () => self::fenced(function () use ($plainly): void {
			$counter = Counter::find(1);
			$this->assertThrows(fn () => $plainly($this->addTenElsewhere(...)), NotAcquiredException::class);
			$this->redis()->del($this->key('counter:1'));
			$plainly($this->addTenElsewhere(...));
			self::add($counter);
		}), LostException::class);
		$this->assertCounters(10, 0);

		// On SQLite and MySQL, unlike MariaDB, the plain call's transaction keeps its successor waiting.
		if ($kind === 'pgsql' || ($kind === 'mysql' && !getenv('TEST_MYSQL'))) {
			$this->assertThrows(fn () => $plainly(function (): void {
				$this->redis()->del($this->key('counter:1'));
				$this->runSynchronously(static fn () => self::add(), [Fenced::writes('counter:1')]);
				$this->database->pdo->exec('UPDATE counters SET n = 500 WHERE id = 1');
			}), StaleFenceException::class);
			$this->assertCounters(11, 0);
		}
	}

	public function testAJobSkipsThePlainCallsIdButFailsForAPrefix(): void
	{
		$this->useDatabase('sqlite');
		$this->collectReports();
		$failures = [];
		Queue::failing(static function (JobFailed $event) use (&$failures): void {
			$failures[] = $event->exception->getMessage();
		});
		$plain = $this->plain();
		foreach (['payment:7', 'payment:'] as $id) {
			$plain->run('counter:1', fn () => $plain->once($id, $this->addTenElsewhere(...)));
			$work = static fn () => Fenced::once($id, self::add(...));
			dispatch(new ScriptedJob($work, [Fenced::writes('counter:1')]))->onQueue($this->id);
			$this->runNextJob();
		}
		$this->assertCounters(20, 0);
		$this->assertSame([], $this->column('SELECT id FROM jobs'));
		$this->assertCount(1, $failures);
		$this->assertStringContainsString('only a prefix', $failures[0]);
	}

	private function plain(): PlainFenced
	{
		$client = new Client("redis://127.0.0.1:$_SERVER[TEST_REDIS_PORT]", $this->key(''));
		return new PlainFenced($this->database->pdo, $client);
	}
}
