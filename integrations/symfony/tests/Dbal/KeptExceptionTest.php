<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Dbal;

use Closure;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\DriverManager;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use WeakReference;

/** Without a php.ini, a trace keeps its arguments. They must not keep a closed connection's session and its locks. */
#[Group('fence')]
final class KeptExceptionTest extends FenceTestCase
{
	private const DUPLICATE = 'INSERT INTO counters (id, n) VALUES (1, 0)';

	private const SETTINGS = [
		'once' => true,
		'redislock' => ['fence_writes' => true],
	];

	private string|false $setting;

	protected function setUp(): void
	{
		$this->setting = ini_set('zend.exception_ignore_args', '0');
	}

	protected function tearDown(): void
	{
		ini_set('zend.exception_ignore_args', (string) $this->setting);
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAFailedCallOfTheApplication(string $driver): void
	{
		$shop = $this->shop($driver, self::SETTINGS);
		$calls = [
			'exec' => static fn (Connection $db) => $db->executeStatement(self::DUPLICATE),
			'query' => static fn (Connection $db) => $db->executeQuery(self::DUPLICATE),
			'read' => static fn (Connection $db) => $db->fetchOne('SELECT missing FROM counters'),
			'prepare' => static fn (Connection $db) => $db->fetchOne('SELECT missing FROM counters WHERE id = ?', [1]),
			'execute' => static fn (Connection $db) => $db->insert('counters', ['id' => 1, 'n' => 0]),
			'transactional' => static fn (Connection $db) =>
				$db->transactional(static fn () => $db->executeStatement(self::DUPLICATE)),
			'begin' => static fn (Connection $db) =>
				$db->getNativeConnection()->beginTransaction() && $db->beginTransaction(),
			'commit' => static fn (Connection $db) => self::beginAndLose($db)->commit(),
			'rollBack' => static fn (Connection $db) => self::beginAndLose($db)->rollBack(),
		];
		$control = DriverManager::getConnection($shop->db->getParams());
		foreach ($calls as $name => $call) {
			// DBAL 3 itself keeps the connection in the trace of a failed commit.
			$expected = $name === 'commit' && $this->outlivesClose($control, $call);
			$this->assertSame($expected, $shop->handle(fn ($db) => $this->outlivesClose($db, $call)), $name);
		}
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAFailureInOnce(string $driver): void
	{
		$shop = $this->shop($driver, self::SETTINGS);
		$once = $shop->service('once');
		$calls = [
			'exception' => static fn () => $once->run('id', static fn () => throw new DomainException()),
			'statement' => static fn ($db) => $once->run('id', static fn () => $db->executeStatement(self::DUPLICATE)),
			'refusal' => static fn ($db) => $once->run('id', static fn () => $db->executeStatement('COMMIT')),
			'earlier change' => static function () use ($shop, $once): void {
				$once->run('id', static fn () => null);
				$shop->entities->persist(new Note('early'));
				$once->run('id', static fn () => null);
			},
		];
		foreach ($calls as $name => $call) {
			$this->assertFalse($shop->handle(fn ($db) => $this->outlivesClose($db, $call)), $name);
		}
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testARejection(string $driver): void
	{
		$shop = $this->shop($driver, self::SETTINGS);
		$write = static fn (Connection $db) => $db->executeStatement('UPDATE counters SET n = 1');
		$calls = [
			'exec' => $write,
			'execute' => static fn (Connection $db) => $db->update('counters', ['n' => 1], ['id' => 1]),
			'commit' => static fn (Connection $db) => $db->transactional($write),
			'once' => static fn (Connection $db) => $shop->service('once')->run('id', static fn () => $write($db)),
		];
		$kept = [];
		foreach ($calls as $name => $call) {
			foreach (['claim', 'check'] as $step) {
				$handler = function (Connection $db) use ($shop, $name, $call, $step, &$kept): void {
					if ($step === 'check') {
						$db->fetchOne('SELECT n FROM counters');
					}
					$shop->overtake("$name $step");
					$kept["$name $step"] = $this->outlivesClose($db, $call);
				};
				$this->assertRefused(fn () => $shop->handle($handler, Shop::stamp("$name $step")));
			}
		}
		$this->assertCount(8, $kept);
		// DBAL 3 itself keeps the connection in the trace of a failed commit.
		$control = DriverManager::getConnection($shop->db->getParams());
		$isKeptByDbal = $this->outlivesClose($control, static fn ($db) => self::beginAndLose($db)->commit());
		$this->assertSame($isKeptByDbal ? ['commit check', 'once check'] : [], array_keys(array_filter($kept)));
	}

	private static function beginAndLose(Connection $db): Connection
	{
		$db->beginTransaction();
		$db->getNativeConnection()->rollBack();
		return $db;
	}

	private function outlivesClose(Connection $db, Closure $call): bool
	{
		$pdo = WeakReference::create($db->getNativeConnection());
		$kept = $this->failureOf(static fn () => $call($db));
		$db->close();
		$this->assertArrayHasKey('args', $kept->getTrace()[0]);
		return $pdo->get() !== null;
	}
}
