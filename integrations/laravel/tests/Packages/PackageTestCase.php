<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Packages;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Support\Facades\Event;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/** The reload beside a real package, which `integrations/laravel/test 12 --with PACKAGE` installs. */
abstract class PackageTestCase extends DatabaseTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('pgsql');
		config(['queue.connections.database.connection' => 'main']);
		Event::listen(static fn (JobFailed $event) => throw $event->exception);
	}

	/** @return CounterDatabase whose counters are at $n */
	protected function tenantDatabase(int $n): CounterDatabase
	{
		$database = new CounterDatabase('pgsql');
		$database->pdo->exec("UPDATE counters SET n = $n");
		return $database;
	}

	/** @param Closure $early what happens between the restoration and the lock */
	protected function queue(mixed $data, Closure $early, Closure $work): void
	{
		$earlier = static fn ($job, $next) => [$early(), $next($job)];
		dispatch(new ScriptedJob(static fn ($job) => $work($job->data), [$earlier, new Fenced('a')], $data));
	}

	protected function resultOfNextJob(): mixed
	{
		ScriptedJob::$result = null;
		$this->runNextJob();
		$this->assertSame('', (string) @file_get_contents($this->environment()['TEST_LOG']));
		return ScriptedJob::$result;
	}
}
