<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

use Closure;
use PDO;
use RedisLock\Pdo\Console\Diagnosis;
use RedisLock\Pdo\Console\Finding;
use Throwable;

trait Failures
{
	private function assertFails(string $class, string $words, Closure $work): void
	{
		try {
			$work();
		} catch (Throwable $problem) {
			// Asserted below.
		}
		$this->assertInstanceOf($class, $problem ?? null, (string) ($problem ?? 'it has not failed'));
		$this->assertStringContainsString($words, $problem->getMessage());
	}

	/** @return array<string, string> what the doctor says, by severity and id */
	private static function findings(PDO $pdo): array
	{
		$findings = (new Diagnosis(true, 'create it'))->examine('main', fn () => [$pdo, 'redislock_fences']);
		$keys = array_map(fn (Finding $finding) => "$finding->severity $finding->id", $findings);
		return array_combine($keys, array_column($findings, 'what'));
	}
}
