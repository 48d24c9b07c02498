<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\FenceGuard;

final class OnceBehindPgBouncerTest extends DatabaseTestCase
{
	public function testAnIdRunsOnceWhenEachTransactionGetsAnotherConnection(): void
	{
		$this->useDatabase('pgbouncer');
		// The pool opens a second connection only while the first one is taken.
		DB::connection('second')->transaction(static fn () => DB::select('SELECT 1'));
		$write = static fn () => DB::table('counters')->where('id', 1)->increment('n');
		$inJob = fn (string $id) =>
			$this->runSynchronously(static fn () => Fenced::once($id, $write), [Fenced::writes('a')]);
		$plain = static fn (string $id) => (new FenceGuard(DB::getPdo()))->once('b', 1, $id, $write);
		$this->assertSame([true, false, true, null], [$inJob('1'), $plain('1'), $plain('2'), $inJob('2')]);
		$this->assertSame(2, $this->database->committed());
	}
}
