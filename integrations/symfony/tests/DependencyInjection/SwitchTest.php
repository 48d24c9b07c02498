<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\DependencyInjection;

use Closure;
use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Symfony\Dbal\DbalMiddleware;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\FencedWork;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Redis;

/** The ways to turn fenceWrites on and off, its settings, and what an application pays that does not use it. */
#[Group('fence')]
final class SwitchTest extends FenceTestCase
{
	private const LOGGED = ['connections' => ['default' => ['logging' => true]]];
	private const SECOND = ['connections' => ['second' => ['url' => '%env(DATABASE_URL)%']]];

	/** A stamp as release 1.1.0 serializes it. */
	private const STORED = 'O:37:"RedisLock\Symfony\Messenger\LockStamp":6:{s:4:"name";s:1:"a";s:3:"ttl";d:3600;'
		. 's:4:"wait";N;s:12:"keepForRetry";b:0;s:8:"renewFor";N;s:7:"minHold";d:2;}';

	private static function lateWrite(Shop $shop, string $connection = 'default', ?string $resource = null): Closure
	{
		return static function () use ($shop, $connection, $resource): int {
			$shop->overtake('a', $resource);
			return (int) $shop->service('doctrine')->getConnection($connection)->insert('notes', ['body' => uniqid()]);
		};
	}

	public function testEveryLockedMessageIsFencedUnlessItOptsOut(): void
	{
		$shop = $this->shop();
		$late = self::lateWrite($shop);
		$this->assertRefused(static fn () => $shop->dispatch(new FencedWork($late)));
		$this->assertRefused(static fn () => $shop->handle($late));
		$this->assertRefused(static fn () => $shop->handle($late, Shop::stamp(fenceWrites: null)));
		$this->assertSame(1, $shop->handle($late, Shop::stamp(fenceWrites: false)));
	}

	public function testTheSettingFencesEveryLockedMessageThatDoesNotOptOut(): void
	{
		$shop = $this->shop(settings: self::LOGGED + ['redislock' => ['fence_writes' => true]]);
		$this->assertRefused(static fn () => $shop->handle(self::lateWrite($shop), Shop::stamp(fenceWrites: null)));
		$this->assertSame(1, $shop->handle(self::lateWrite($shop), Shop::stamp(fenceWrites: false)));
	}

	public function testAnApplicationThatTurnsItOffGetsNoWrapperAndNoQuery(): void
	{
		$shop = $this->shop('sqlite', self::SECOND + ['redislock' => ['fence_writes' => false]]);
		foreach ($shop->service('doctrine')->getConnections() as $connection) {
			$classes = array_map(get_class(...), $connection->getConfiguration()->getMiddlewares());
			$this->assertSame([DbalMiddleware::class], array_values(preg_grep('/^RedisLock/', $classes)));
		}
		$shop->dropTables('redislock_fences');
		$write = static fn ($db) => $db->transactional(static fn () => $db->insert('notes', ['body' => 'x']));
		$shop->handle($write, Shop::stamp(fenceWrites: null));
		$this->assertSame(['x'], $shop->notes());
	}

	public function testAStatementThatWasPreparedBeforeTheFirstFencedMessage(): void
	{
		$shop = $this->shop();
		$statement = $shop->db->prepare('UPDATE counters SET n = 1');
		$late = static fn () => [$shop->overtake(), $statement->executeStatement()];
		$this->assertRefused(static fn () => $shop->handle($late));
		$this->assertSame(2, $statement->executeStatement(), 'outside of a message it is not fenced');
	}

	public function testAnotherMiddlewareSeesEachTransactionEnd(): void
	{
		foreach ([[], ['redislock' => ['fence_writes' => true]]] as $settings) {
			$shop = $this->shop('mysql', self::LOGGED + $settings);
			$write = static fn (bool $isLate) => static fn (Connection $db) => $db->transactional(
				static fn () => [$db->executeStatement('UPDATE counters SET n = n + 1'), $isLate && $shop->overtake()],
			);
			$shop->handle($write(false));
			$this->assertRefused(static fn () => $shop->handle($write(true)));
			$lines = preg_grep('/ transaction$/', array_column($shop->service('logger')->lines, 'message'));
			$this->assertMatchesRegularExpression('/^Begin\w+ Commit\w+ Begin\w+ (Commit|Roll)/', implode(
				' ',
				array_map(static fn (string $line): string => strtok($line, ' '), $lines),
			));
		}
	}

	public function testItNeedsNoCheckpoints(): void
	{
		$shop = $this->shop(settings: ['redislock' => ['messenger' => ['checkpoints' => false]]]);
		$this->assertRefused(static fn () => $shop->handle(self::lateWrite($shop), Shop::stamp(fenceWrites: null)));
		$this->assertSame([], $shop->notes());
	}

	public function testOnlyListedConnectionsAreFenced(): void
	{
		$shop = $this->shop(settings: self::SECOND);
		$this->assertSame(1, $shop->handle(self::lateWrite($shop, 'second')));

		$shop = $this->shop(settings: self::SECOND + ['redislock' => ['fence_connections' => ['default', 'second']]]);
		$this->assertRefused(static fn () => $shop->handle(self::lateWrite($shop, 'second')));
		// The second connection's claim must not disturb a snapshot of the first.
		$shop->handle(static fn (Connection $db) => $db->transactional(static fn () => [
			$db->executeStatement('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ'),
			$db->insert('notes', ['body' => 'first']),
			$shop->service('doctrine')->getConnection('second')->insert('notes', ['body' => 'second']),
		]));
		$this->assertSame(['first', 'second'], $shop->notes());
	}

	public function testAnUnknownConnectionIsRefusedWhenTheContainerIsBuilt(): void
	{
		$problem = $this->failureOf(fn () => $this->shop('sqlite', ['redislock' => ['fence_connections' => ['typo']]]));
		$this->assertSame('redislock.fence_connections: Doctrine has no connection "typo".', $problem->getMessage());
	}

	public function testAHandlerThatCreatesTheTableGetsARemedyThatWorks(): void
	{
		foreach (array_keys(Shop::drivers()) as $driver) {
			$shop = $this->shop($driver, ['redislock' => ['fence_writes' => true]]);
			$shop->dropTables('redislock_fences');
			$migrate = static fn () => $shop->console('doctrine:schema:update --force');
			$problem = $this->failureOf(static fn () => $shop->handle($migrate));
			$this->assertStringContainsString('set fenceWrites: false', $problem->getMessage());
			$shop->handle($migrate, Shop::stamp(fenceWrites: false));
			$this->assertSame(2, $shop->handle(static fn ($db) => $db->executeStatement('UPDATE counters SET n = 1')));
		}
	}

	public function testUnfencedTables(): void
	{
		$shop = $this->shop(settings: ['redislock' => ['unfenced_tables' => ['notes']]]);
		$this->assertSame(1, $shop->handle(self::lateWrite($shop)));
		$late = static fn (Connection $db) => [$shop->overtake(), $db->executeStatement('DELETE FROM counters')];
		$this->assertRefused(static fn () => $shop->handle($late));
	}

	public function testEachPrefixCanHaveItsOwnRows(): void
	{
		$write = static fn (Connection $db) => $db->executeStatement('UPDATE counters SET n = n + 1');
		$sources = [
			'one:' => ['prefix' => 'one:'],
			'two:' => ['dsn' => '%env(REDISLOCK_DSN)%?prefix=two:'],
			'redislock:' => [],
		];
		foreach ($sources as $prefix => $settings) {
			$shop = $this->shop('sqlite', ['redislock' => $settings + ['fence_by_prefix' => true]]);
			$shop->other->beginTransaction();
			(new FenceGuard($shop->other))->check("\0another:a", FenceGuard::MAX_FENCE);
			$shop->other->commit();
			$key = $shop->handle(static fn ($db) => [$write($db), Redis::shared()->command('KEYS', "$prefix*")])[1];
			$this->assertNotSame('', $key, 'the lock has this prefix');
			$this->assertRefused(static fn () => $shop->handle(self::lateWrite($shop, resource: "\0{$prefix}a")));
			// A worker that does not have the setting yet uses the plain row.
			$this->assertRefused(static fn () => $shop->handle(self::lateWrite($shop)));
		}
	}

	public function testAStampOfTheLastReleaseFollowsTheSetting(): void
	{
		$stored = unserialize(self::STORED);
		$this->assertEquals(new LockStamp('a', 3600.0, minHold: 2.0), $stored);
		$shop = $this->shop(settings: self::LOGGED + ['redislock' => ['fence_writes' => true]]);
		$this->assertRefused(static fn () => $shop->handle(self::lateWrite($shop), $stored));
	}

	public function testTheStampKeepsItsChoiceInTheQueue(): void
	{
		foreach ([true, false, null] as $choice) {
			$this->assertSame($choice, unserialize(serialize(Shop::stamp(fenceWrites: $choice)))->fenceWrites);
		}
		$shop = $this->shop();
		$shop->queue(new Work(self::lateWrite($shop)), Shop::stamp());
		$this->assertSame(['StaleFenceException', 'StaleFenceException'], $shop->consume());
	}

	/** In the dev environment the profiler's middleware wraps the fence's, and in DBAL 3 it expects a bool. */
	public function testTransactionsUnderTheProfiler(): void
	{
		$shop = $this->shop('sqlite', [
			'redislock' => ['fence_connections' => ['default']],
			'connections' => ['default' => ['profiling' => true]],
		]);
		$shop->db->beginTransaction();
		$shop->db->insert('notes', ['body' => 'undone']);
		$shop->db->rollBack();
		$shop->db->transactional(static fn ($db) => $db->insert('notes', ['body' => 'kept']));
		$this->assertSame(['kept'], $shop->notes());
	}
}
