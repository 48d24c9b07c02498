<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Doctor;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** What `bin/console redislock doctor` finds in the application. */
#[Group('fence'), Group('with-the-extension')]
final class DoctorTest extends FenceTestCase
{
	private const OWN_CHOICE = ['fence_writes' => true];

	#[TestWith([['redislock' => ['fence_connections' => [], 'fence_writes' => false]], 'hint'])]
	#[TestWith([['redislock' => ['fence_connections' => ['default'], 'fence_writes' => false]], 'problem'])]
	#[TestWith([['redislock' => ['fence_connections' => [], 'fence_writes' => true]], 'problem'])]
	#[TestWith([['once' => true], 'problem'])]
	public function testAMissingTableIsAProblemIfTheContainerShowsItsUse(array $settings, string $severity): void
	{
		$this->shop('sqlite', $settings)->dropTables('redislock_fences');
		$this->assertMatchesRegularExpression("/^$severity +fence-table-missing/m", self::doctor());
	}

	#[TestWith([['once' => true, 'messenger' => ['failure_transport' => null]], ['async']])]
	#[TestWith([['once' => true], []])]
	#[TestWith([['once' => true, 'messenger' => ['failure_transport' => null], 'redislock' => self::OWN_CHOICE], []])]
	public function testAMissingFailureTransportIsAProblemIfNoWorkerWouldStart(array $settings, array $names): void
	{
		$this->shop('sqlite', $settings);
		$output = self::doctor();
		preg_match_all('/^problem +failure-transport-missing\s[^"]*"(\w+)"/m', $output, $found);
		$this->assertSame($names, $found[1], $output);
		$this->assertMatchesRegularExpression('/\d+ problem/', $output);
	}

	private static function doctor(): string
	{
		$doctor = Shop::command('console.php', 'redislock', 'doctor', '--no-interaction', '--no-debug', '-e', 'test');
		$process = proc_open($doctor, [1 => ['pipe', 'w'], ['redirect', 1]], $pipes);
		$output = (string) stream_get_contents($pipes[1]);
		proc_close($process);
		return $output;
	}
}
