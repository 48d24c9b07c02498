<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use App\Models\Counter;
use Illuminate\Support\Facades\DB;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/** After a skipped call, the code reads from where it would after the callback. The replica here never catches up. */
final class OnceOnStickyConnectionTest extends DatabaseTestCase
{
	#[TestWith(['Once::run()'])]
	#[TestWith(['Once::run() in a transaction'])]
	#[TestWith(['Once::run() in a job'])]
	#[TestWith(['Fenced::once() in a job'])]
	#[TestWith(['Once::run()', false])]
	public function testADuplicateReadsWhatTheFirstCallHasRead(string $how, bool $isSticky = true): void
	{
		$replica = new CounterDatabase('sqlite');
		$this->useDatabase('sqlite', ['read' => ['database' => $replica->name], 'write' => [], 'sticky' => $isSticky]);
		$write = static fn () => Counter::whereKey(1)->update(['n' => 5]);
		$run = static fn () => Once::run('1', $write);
		foreach ([true, false] as $isFirst) {
			DB::purge();
			$this->assertSame(0, Counter::find(1)->n);
			$hasRun = match ($how) {
				'Once::run()' => $run(),
				'Once::run() in a transaction' => DB::transaction($run),
				'Once::run() in a job' => $this->runSynchronously($run, [Fenced::writes('a')]),
				'Fenced::once() in a job' =>
					$this->runSynchronously(static fn () => Fenced::once('1', $write), [Fenced::writes('a')]),
			};
			$this->assertSame([$isFirst ?: null, $isSticky ? 5 : 0], [$hasRun, Counter::find(1)->n]);
		}
	}
}
