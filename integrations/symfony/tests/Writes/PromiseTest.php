<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use PDO;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Pdo\Tests\Promise\Application;
use RedisLock\Pdo\Tests\Promise\SetUps;
use RedisLock\Pdo\Tests\Promise\TestsThePromise;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\PromiseApplication;
use RedisLock\Tests\Support\Databases;

require_once __DIR__ . '/../../../pdo/tests/Promise/load.php';

#[Group('fence')]
final class PromiseTest extends FenceTestCase
{
	use TestsThePromise;

	private function application(string $driver): Application
	{
		$connection = [];
		if (SetUps::of($driver)[$this->providedData()[1]]->hasReplica) {
			$version = (new PDO(Databases::dsn($driver)))->query('SELECT version()');
			$connection = [
				'driver' => "pdo_$driver",
				'server_version' => preg_replace('/^PostgreSQL (\S+).*/', '$1', $version->fetchColumn()),
				'replicas' => ['copy' => ['url' => '%env(DATABASE_URL)%']],
			];
		}
		$settings = ['redislock' => ['unfenced_tables' => ['audit']], 'connections' => ['default' => $connection]];
		return new PromiseApplication($this->shop($driver, $settings));
	}
}
