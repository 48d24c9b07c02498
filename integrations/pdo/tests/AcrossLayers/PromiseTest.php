<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\AcrossLayers;

use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Tests\Promise\Application;
use RedisLock\Pdo\Tests\Promise\GuardedApplication;
use RedisLock\Pdo\Tests\Promise\SetUps;
use RedisLock\Pdo\Tests\Promise\TestsThePromise;
use RedisLock\Pdo\Tests\Support\Server;

/** The promise for FenceGuard. Each framework has a test of the same name. */
final class PromiseTest extends TestCase
{
	use TestsThePromise;

	public function testEachAttributeOfThisPhpIsTriedOrExplained(): void
	{
		$known = array_fill_keys(array_merge(...array_values(SetUps::EXPLAINED)), true);
		foreach (Server::DRIVERS as $driver) {
			foreach (SetUps::of($driver) as $setUp) {
				$known += $setUp->options + $setUp->attributes;
			}
		}
		$this->assertArrayHasKey('mysql FOUND_ROWS', SetUps::attributesOfThisPhp());
		$unknown = array_keys(array_diff_key(SetUps::attributesOfThisPhp(), $known));
		$this->assertSame([], $unknown, 'Add a set-up or an explanation to tests/Promise/SetUps.php.');
	}

	private function application(string $driver): Application
	{
		return new GuardedApplication(Server::fresh($driver));
	}
}
