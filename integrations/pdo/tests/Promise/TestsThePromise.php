<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Promise;

use PDO;
use PHPUnit\Framework\Attributes\DataProvider;

/**
 * A holder commits and reads what the same program does without a lock, and a stale job commits nothing.
 * TEST_SET_UPS=all tries every set-up instead of the quick ones.
 */
trait TestsThePromise
{
	public static function setUps(): iterable
	{
		foreach (['pgsql', 'mysql', 'sqlite'] as $driver) {
			foreach (SetUps::of($driver) as $name => $setUp) {
				if (($setUp->isQuick || getenv('TEST_SET_UPS') === 'all') && $setUp->existsHere()) {
					yield "$driver, $name" => [$driver, $name];
				}
			}
		}
	}

	#[DataProvider('setUps')]
	public function testThePromise(string $driver, string $name): void
	{
		$this->assertPromise($this->application($driver), $driver, $name);
	}

	abstract private function application(string $driver): Application;

	private function assertPromise(Application $application, string $driver, string $name): void
	{
		$programs = Programs::of($driver, $application->judge()->getAttribute(PDO::ATTR_SERVER_VERSION));
		$trial = new Trial($application, SetUps::of($driver)[$name]);
		$broken = [];
		try {
			foreach ($programs as $program => $code) {
				array_push($broken, ...$trial->run($program, $code, $application->refuses($name, $program)));
			}
		} finally {
			$trial->dropTables();
		}
		$this->assertSame([], $broken);
		if ($name === 'defaults') {
			$this->assertSame([], array_values(array_diff(array_keys($programs), $trial->compared)), 'not compared');
		} elseif (!$application->refuses($name, 'a prepared UPDATE')) {
			$this->assertNotSame([], $trial->compared, 'no program works without a lock');
		}
	}
}
