<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Testing;

use Closure;
use DAMA\DoctrineTestBundle\Doctrine\DBAL\StaticDriver;
use Doctrine\DBAL\Connection;
use PHPUnit\Framework\AssertionFailedError;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\MutexFactory;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Testing\InteractsWithLocks;
use RedisLock\Symfony\Tests\Fence\App\CounterPage;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Kernel;
use RedisLock\Symfony\Tests\Fence\App\ListWork;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Support\Php;
use ReflectionProperty;
use Symfony\Bundle\FrameworkBundle\Test\KernelTestCase;
use Symfony\Component\HttpKernel\KernelInterface;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/** loseLock() in the set-ups that an application's tests have. */
#[Group('fence')]
final class LoseLockTest extends KernelTestCase
{
	use InteractsWithLocks;

	protected static function createKernel(array $options = []): KernelInterface
	{
		return new Kernel();
	}

	protected function tearDown(): void
	{
		StaticDriver::rollBack();
		StaticDriver::setKeepStaticConnections(false);
		(new ReflectionProperty(StaticDriver::class, 'connections'))->setValue(null, []);
		Work::$closures = [];
		parent::tearDown();
	}

	public static function setUps(): iterable
	{
		foreach (array_keys(Shop::drivers()) as $driver) {
			yield $driver => [$driver, []];
			yield "$driver, DAMA" => [$driver, ['dama' => true]];
		}
		yield 'doctrine_transaction' => ['pgsql', ['middleware' => ['doctrine_transaction']]];
		yield 'doctrine_transaction, DAMA' => ['pgsql', ['middleware' => ['doctrine_transaction'], 'dama' => true]];
		yield 'SQLite in memory' => ['memory', []];
		yield 'Redis' => ['sqlite', ['redislock' => []]];
	}

	public function testEachLockOfAMessageCanBeLost(): void
	{
		$this->start('sqlite');
		$bus = self::getContainer()->get('messenger.default_bus');
		$handle = static fn () => $bus->dispatch(new ListWork(self::add(...)), [new ReceivedStamp('async')]);
		$this->assertSame([null, null], [$this->loseLock('a', $handle), $this->loseLock('b', $handle)]);
		$handle();
		$this->assertSame(1, self::counter());
	}

	#[DataProvider('setUps')]
	public function testEachWayToWriteIsRejectedAndItsRetrySucceeds(string $driver, array $settings): void
	{
		$this->start($driver, $settings);
		$ways = [
			self::add(...),
			static fn ($db) => $db->transactional(self::add(...)),
			static fn ($db, $entities) => [$entities->find(Counter::class, 1)->n++, $entities->flush()],
			static fn ($db) => self::getContainer()->get('once')->run('id', static fn () => self::add($db)),
		];
		foreach ($ways as $before => $way) {
			$this->assertNull($this->loseLock('a', static fn () => self::handle($way)));
			$this->assertSame($before, self::counter());
			self::getContainer()->get('doctrine')->resetManager();
			self::handle($way);
			$this->assertSame($before + 1, self::counter());
		}
	}

	public function testEitherLockOfAListCanBeLostOrHeld(): void
	{
		$this->start('sqlite', ['fenced' => true, 'dama' => true]);
		$add = static fn () => self::add(self::db());
		$run = static fn () => self::getContainer()->get('fenced')->run(['b', 'a'], $add);
		foreach (['a', 'b'] as $name) {
			$this->assertNull($this->loseLock($name, $run));
		}
		$rival = self::getContainer()->get(MutexFactory::class)->lock('b', 60);
		$rival->acquire();
		try {
			$run();
			$this->fail('The callback has run');
		} catch (LockHeldElsewhereException $busy) {
			$this->assertSame(['b', 0], [$busy->lock, self::counter()]);
		}
		$rival->release();
		$run();
		$this->assertSame(1, self::counter());
	}

	public function testTheHandlerReadsAndThenLosesTheRealLock(): void
	{
		$this->start('sqlite');
		$client = self::getContainer()->get(MutexFactory::class);
		$this->loseLock('a', static function () use ($client, &$old): void {
			self::handle(static function ($db) use ($client, &$old): void {
				$old = [self::counter(), $client->inspect('a')];
				self::add($db);
			});
		});
		$new = $client->inspect('a');
		$this->assertSame([0, true, false], [$old[0], $old[1]['held'], $new['held']]);
		$this->assertGreaterThan($old[1]['fence'], $new['fence']);
		$this->assertSame($new['fence'], self::db()->fetchOne('SELECT max(fence) FROM redislock_fences'));
	}

	public function testAControllerReturnsItsResponse(): void
	{
		$this->start('sqlite', ['page' => true]);
		$response = $this->loseLock('a', static fn () => self::bootKernel()->handle(CounterPage::request()));
		$this->assertSame([503, 0], [$response->getStatusCode(), self::counter()]);
	}

	public function testTheRejectionOfACallbackIsCaught(): void
	{
		$this->start('sqlite', ['fenced' => true]);
		$fenced = self::getContainer()->get('fenced');
		$this->loseLock('a', static fn () => $fenced->run('a', static fn () => self::add(self::db())));
		$this->assertSame(0, self::counter());
	}

	public function testATestThatProvesNothingFails(): void
	{
		$this->start('sqlite');
		$stamps = ['other locks: "b"' => Shop::stamp('b'), 'no fenced write' => Shop::stamp('a', fenceWrites: false)];
		foreach ($stamps as $message => $stamp) {
			$failure = null;
			try {
				$this->loseLock('a', static fn () => self::handle(self::add(...), $stamp));
			} catch (AssertionFailedError $failure) {
			}
			$this->assertStringContainsString($message, (string) $failure?->getMessage());
		}
	}

	#[TestWith([['dsn' => 'in-memory'], []])]
	#[TestWith([[], ['redislock']])]
	public function testWithoutThePolyfillTheFailureNamesIt(array $settings, array $missingExtensions): void
	{
		$this->start('sqlite', ['redislock' => $settings]);
		$command = [...Php::without(...$missingExtensions), __DIR__ . '/without-polyfill.php'];
		$output = shell_exec(implode(' ', array_map(escapeshellarg(...), $command)) . ' 2>&1');
		$this->assertStringContainsString('composer require --dev redislock/polyfill', (string) $output);
	}

	private function start(string $driver, array $settings = []): void
	{
		// Another application prepares the tables and the environment.
		(new Shop($driver === 'memory' ? 'sqlite' : $driver))->stop();
		$isDbal3 = method_exists(Connection::class, 'getEventManager');
		Environment::export(['APP_SETTINGS' => json_encode($settings + [
			'once' => true,
			'environment' => 'test',
			'redislock' => ['dsn' => 'in-memory'],
			'connections' => $isDbal3 ? ['default' => ['use_savepoints' => true]] : [],
		])]);
		StaticDriver::setKeepStaticConnections(isset($settings['dama']));
		if ($driver === 'memory') {
			Environment::export(['DATABASE_URL' => 'pdo-sqlite:///:memory:']);
			Schema::create(self::db()->getNativeConnection());
			self::db()->executeStatement('CREATE TABLE counters (id INT, n INT); INSERT INTO counters VALUES (1, 0)');
		}
	}

	private static function handle(Closure $work, ?LockStamp $stamp = null): void
	{
		$stamps = [$stamp ?? new LockStamp('a'), new ReceivedStamp('async')];
		self::getContainer()->get('messenger.default_bus')->dispatch(new Work($work), $stamps);
	}

	private static function add(Connection $db): void
	{
		$db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = 1');
	}

	private static function counter(): int
	{
		return self::db()->fetchOne('SELECT n FROM counters WHERE id = 1');
	}

	private static function db(): Connection
	{
		return self::getContainer()->get('doctrine')->getConnection();
	}
}
