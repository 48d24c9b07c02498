<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use PDO;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Pdo\Tests\Faults\Race;
use RedisLock\Pdo\Tests\Faults\Sweep;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\Increment;
use RedisLock\Symfony\Tests\Fence\App\Kernel;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Support\Php;
use Symfony\Component\Messenger\Envelope;

/** Ordinary handlers lose their lock while they talk to the database. TEST_RACE_JOBS makes the race longer. */
#[Group('faults')]
final class FaultsTest extends TestCase
{
	public static function setUpBeforeClass(): void
	{
		require_once __DIR__ . '/../../../pdo/tests/Faults/load.php';
	}

	/** @return array<string, array{string}> */
	public static function servers(): array
	{
		return array_diff_key(Shop::drivers(), ['sqlite' => true]);
	}

	/** @return array<string, array{string}> */
	public static function kinds(): array
	{
		return Shop::drivers() + ['pgbouncer' => ['pgbouncer']];
	}

	#[DataProvider('kinds')]
	public function testNoUpdateIsLostWhereverTheLockIsTakenAway(string $kind): void
	{
		$options = ['options' => [PDO::ATTR_EMULATE_PREPARES => true]];
		$settings = $kind === 'pgbouncer' ? ['connections' => ['default' => $options]] : [];
		$sweep = new Sweep(new CounterDatabase($kind), self::program($settings));
		$this->assertGreaterThan(0, $sweep->run('plain')['lost'], 'without the switch');
		$results = ['flush' => $sweep->run('fenceWrites'), 'autocommit' => $sweep->run('fenceWrites autocommit')];
		// SQLite itself fails a transaction that has read too early.
		if ($kind !== 'sqlite') {
			// The logger is a middleware below ours, so the check and the commit are two packets.
			$settings['connections']['default']['logging'] = true;
			$settings['middleware'] = ['doctrine_transaction'];
			$sweep = new Sweep(new CounterDatabase($kind), self::program($settings));
			$results['doctrine_transaction'] = $sweep->run('fenceWrites');
		}
		foreach ($results as $form => $result) {
			$this->assertSame(0, $result['lost'], $form);
			$this->assertGreaterThan(0, $result['refused'], $form);
		}
	}

	public function testASuccessorThatFindsTheLockHeldIsDropped(): void
	{
		$sweep = new Sweep($database = new CounterDatabase('mysql'), self::program());
		$this->assertSame("done\ndone\n", $sweep->overtakeBeforeTheWrite('fenceWrites', holderLosesLock: false));
		$this->assertSame([1, 0], [$database->committed(), $database->lost()]);
	}

	#[DataProvider('servers')]
	public function testAHolderThatPausesBeforeItsWriteDoesNotBlockItsSuccessor(string $kind): void
	{
		$sweep = new Sweep($database = new CounterDatabase($kind), self::program());
		foreach (['fenceWrites', 'fenceWrites transaction'] as $done => $form) {
			$this->assertMatchesRegularExpression(
				'/^done\nfailed: Fence \d+ is stale for "counter": .* token \d+, .* taken over the lock.*\ndone\n$/',
				$sweep->overtakeBeforeTheWrite($form),
			);
			$this->assertSame([$done + 1, 0], [$database->committed(), $database->lost()]);
		}
	}

	#[DataProvider('servers')]
	public function testExtraRoundTrips(string $kind): void
	{
		$logged = ['connections' => ['default' => ['logging' => true]]];
		// Above another middleware the check is a round trip. The setting puts the fence below that middleware.
		$checks = [[[], 0], [$logged, 1], [$logged + ['redislock' => ['fence_writes' => true]], 0]];
		foreach ($checks as [$settings, $check]) {
			$sweep = new Sweep(new CounterDatabase($kind), self::program($settings));
			$sweep->roundTrips('fenceWrites');
			$extra = static fn (string $form) => $sweep->roundTrips("fenceWrites $form") - $sweep->roundTrips($form);
			$this->assertSame(
				[1 + $check, 1 + 2 * $check, 1 + 2, 1 + 2 + 2],
				array_map($extra, ['flush', 'flush twice', 'autocommit', 'autocommit twice']),
			);
		}
	}

	/** The queue is in the fenced database, and a worker of the last release reads stamps that have fenceWrites. */
	#[DataProvider('servers')]
	public function testRacingWorkersOfThisAndTheLastRelease(string $kind): void
	{
		$race = new Race($database = new CounterDatabase($kind));
		$messenger = ['grace' => null, 'min_delay' => 0.02, 'max_delay' => 0.2];
		$settings = ['retries' => 1000, 'redislock' => ['messenger' => $messenger]];
		$arguments = ['messenger:consume', 'async', '--sleep=0.02', '--quiet'];
		$current = self::program($settings, $arguments);

		$url = Shop::urlOf($database->settings());
		Environment::export($current[2] + ['DATABASE_URL' => $url, 'REDISLOCK_DSN' => '']);
		($kernel = new Kernel())->boot();
		$queue = $kernel->getContainer()->get('test.service_container')->get('messenger.transport.async');
		$queue->setup();
		$forms = ['fenceWrites', 'fenceWrites transaction', 'fenceWrites autocommit', 'FenceGuard'];
		$send = static function (int $job) use ($forms, $queue): void {
			$message = new Increment("race {$forms[$job % 4]}");
			$stamp = new LockStamp('counter', ttl: 1.0, wait: 5.0, fenceWrites: $message->is('fenceWrites'));
			$queue->send(new Envelope($message, [$stamp]));
		};

		$race->addWorker(self::program($settings, $arguments, Race::lastRelease()));
		array_map($race->addWorker(...), array_fill(0, 3, $current));
		// On MySQL, Messenger 6.4 and 7 keep a handled message for a while, with a date in the year 9999.
		$waiting = "SELECT COUNT(*) FROM messenger_messages WHERE delivered_at IS NULL OR delivered_at < '9999-01-01'";
		$isEmpty = static fn (): bool => $database->pdo->query($waiting)->fetchColumn() === 0;
		$jobs = $race->run((int) getenv('TEST_RACE_JOBS') ?: 90, $send, $isEmpty);
		$kernel->shutdown();
		$this->assertSame([$jobs, 0], [$database->committed(), $database->lost()]);
	}

	/**
	 * @param array<string, mixed> $settings see Kernel
	 * @param list<string> $arguments of bin/console
	 * @return array{list<string>, string, array<string, string>}
	 */
	private static function program(array $settings = [], array $arguments = [], ?string $release = null): array
	{
		static $folder = null;
		$folder ??= Folder::make('faults');
		$php = $release === null ? Php::command() : Php::withBuildIn($release);
		$command = [...$php, __DIR__ . '/../Fence/App/counter-worker.php', ...$arguments];
		return [$command, $folder, [
			'APP_FOLDER' => $folder,
			// The release is among the settings so that it gets a container of its own.
			'APP_SETTINGS' => json_encode($settings + ['release' => $release]),
			'AUTOLOAD' => Shop::autoloader(),
			'TEST_RELEASE' => (string) $release,
		]];
	}
}
