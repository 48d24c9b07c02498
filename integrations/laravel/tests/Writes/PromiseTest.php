<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\PromiseApplication;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Pdo\Tests\Promise\Application;
use RedisLock\Pdo\Tests\Promise\TestsThePromise;

require_once __DIR__ . '/../../../pdo/tests/Promise/load.php';

final class PromiseTest extends DatabaseTestCase
{
	use TestsThePromise;

	#[Group('galera')]
	#[TestWith(['defaults'])]
	#[TestWith(['chained commits'])]
	public function testThePromiseOnGalera(string $setUp): void
	{
		$this->assertPromise($this->application('galera'), 'mysql', $setUp);
	}

	private function application(string $driver): Application
	{
		return new PromiseApplication($this->database = new CounterDatabase($driver), $this->runSynchronously(...));
	}
}
