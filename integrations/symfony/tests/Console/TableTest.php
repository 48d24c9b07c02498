<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Console;

use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** The fence table in Doctrine's schema, and the commands that look after it. */
#[Group('fence')]
final class TableTest extends FenceTestCase
{
	private const LISTED = ['redislock' => ['fence_connections' => ['default']]];

	private static function diff(Shop $shop): string
	{
		return $shop->console('doctrine:schema:update --dump-sql');
	}

	private static function store(Shop $shop, string $resource, int $daysAgo): void
	{
		$shop->other->beginTransaction();
		(new FenceGuard($shop->other))->check($resource, (time() - $daysAgo * 86400) * 1_000_000);
		$shop->other->commit();
	}

	/** What bin/console redislock doctor says about the database. */
	private static function doctor(): string
	{
		$command = Shop::command('console.php', 'redislock', 'doctor');
		$process = proc_open($command, [1 => ['pipe', 'w'], ['redirect', 1]], $pipes);
		$output = (string) stream_get_contents($pipes[1]);
		proc_close($process);
		return preg_replace('/\s+/', ' ', $output);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAnExistingTableIsNeitherDroppedNorAltered(string $driver): void
	{
		foreach ([[], self::LISTED] as $settings) {
			$this->assertStringNotContainsString('redislock_fences', self::diff($this->shop($driver, $settings)));
		}
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testDoctrineCreatesTheTableOnlyForAnApplicationThatAsks(string $driver): void
	{
		$shop = $this->shop($driver);
		$shop->dropTables('redislock_fences');
		$this->assertStringNotContainsString('redislock_fences', self::diff($shop));

		$shop = $this->shop($driver, self::LISTED);
		$shop->dropTables('redislock_fences');
		$shop->console('doctrine:schema:update --force');
		$this->assertStringNotContainsString('redislock_fences', self::diff($shop));
		$write = static fn (Connection $db) => $db->executeStatement('UPDATE counters SET n = n + 1');
		// Names differ by case and by trailing space, and may be long.
		$shop->handle(static fn ($db) => [$shop->overtake('a', 'A'), $shop->overtake('a', 'a '), $write($db)]);
		$shop->handle($write, Shop::stamp(str_repeat('n', 1000)));
		$this->assertRefused(static fn () => $shop->handle(static fn ($db) => [$shop->overtake(), $write($db)]));
		$this->assertSame([2, 2], $shop->counters());
	}

	public function testATableThatTheSchemaFilterHidesIsLeftAlone(): void
	{
		$filter = ['connections' => ['default' => ['schema_filter' => '~^(?!redislock_)~']]];
		$shop = $this->shop('sqlite', self::LISTED + $filter);
		$this->assertStringNotContainsString('redislock_fences', self::diff($shop));
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testCleanUp(string $driver): void
	{
		$shop = $this->shop($driver);
		foreach (['old' => 100, 'recent' => 10, 'new' => 0] as $name => $days) {
			self::store($shop, $name, $days);
		}
		$this->assertSame("default: 1 deleted\n", $shop->console('redislock:clean-up'));
		$this->assertSame("default: 1 deleted\n", $shop->console('redislock:clean-up --days=5 --connection=default'));
		$this->assertRefused(static fn () => self::store($shop, 'old', 100));
		$shop->other->rollBack();
		foreach (['--days=0' => '--days must be a whole', '--connection=typo' => '"typo"'] as $option => $message) {
			$problem = $this->failureOf(static fn () => $shop->console("redislock:clean-up $option"));
			$this->assertStringContainsString($message, $problem->getMessage());
		}
	}

	public function testDoctorExaminesTheTable(): void
	{
		$shop = $this->shop('sqlite', self::LISTED);
		$this->assertStringNotContainsString('database default', self::doctor());
		self::store($shop, 'a', -10);
		$this->assertStringContainsString('the fencing token recorded for "a" lies in the future', self::doctor());
		$shop->dropTables('redislock_fences');
		$this->assertStringContainsString('redislock_fences was not found', self::doctor());
	}
}
