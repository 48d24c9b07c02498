<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Dbal;

use Closure;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Driver;
use Doctrine\DBAL\DriverManager;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Tests\Support\Environment;
use Throwable;

/** What the application sees, and what stays behind, when a transaction fails or is refused. */
#[Group('fence')]
final class FailedTransactionTest extends FenceTestCase
{
	/** With logging, a middleware lies between us and PDO, so the check and the commit are sent separately. */
	#[TestWith([false])]
	#[TestWith([true])]
	public function testTheExceptionIsTheSameAsWithoutTheBundle(bool $logging): void
	{
		$shop = $this->shop('pgsql', ['connections' => ['default' => ['logging' => $logging]]]);
		$calls = [
			'statement' => static fn (Connection $db) => $db->executeStatement('INSERT INTO counters VALUES (1, 0)'),
			'begin' => static function (Connection $db): void {
				$db->getNativeConnection()->beginTransaction();
				$db->beginTransaction();
			},
			'commit' => static function (Connection $db): void {
				$db->executeStatement('CREATE TEMPORARY TABLE seats (n INT UNIQUE DEFERRABLE INITIALLY DEFERRED)');
				$db->transactional(static fn () => $db->executeStatement('INSERT INTO seats VALUES (1), (1)'));
			},
			'rollBack' => static function (Connection $db): void {
				$db->beginTransaction();
				$db->getNativeConnection()->rollBack();
				$db->rollBack();
			},
		];
		foreach ($calls as $name => $call) {
			$expected = $this->errorsOf(DriverManager::getConnection($shop->db->getParams()), $call);
			$this->assertSame($expected, $shop->handle(fn ($db) => $this->errorsOf($db, $call)), $name);
			$shop->handle(static fn ($db) => $db->executeStatement('UPDATE counters SET n = 1'));
			$this->assertSame($expected, $this->errorsOf($shop->db, $call), "$name, afterwards without a lock");
		}
	}

	#[TestWith([true, false])]
	#[TestWith([false, false])]
	#[TestWith([true, true])]
	#[TestWith([false, true])]
	public function testARepeatOfACommitThatSqliteHasRefusedCommitsOrThrows(bool $autoCommit, bool $logging): void
	{
		// The shop's own file has a write-ahead log, with which no reader blocks a commit.
		$path = Folder::make('busy') . '/busy.sqlite';
		$reader = new PDO("sqlite:$path");
		$reader->exec('CREATE TABLE seats (n INT)');
		Schema::create($reader);
		Environment::export(['BUSY_URL' => Shop::url("sqlite:$path")]);
		$shop = $this->shop('sqlite', [
			'connections' => ['busy' => ['url' => '%env(BUSY_URL)%', 'logging' => $logging]],
			'redislock' => ['fence_connections' => ['busy']],
		]);
		$db = $shop->service('doctrine')->getConnection('busy');
		$db->setAutoCommit($autoCommit);
		$hasCommitted = $shop->handle(function () use ($db, $reader, $autoCommit): bool {
			$db->executeStatement('PRAGMA busy_timeout = 0');
			$db->fetchOne('SELECT n FROM seats');
			if ($autoCommit) {
				$db->beginTransaction();
			} else {
				// Commit the claim, so that the next commit has to check it.
				$db->commit();
			}
			$db->insert('seats', ['n' => 1]);
			$reader->exec('BEGIN; SELECT * FROM seats');
			$this->failureOf($db->commit(...));
			$reader->exec('COMMIT');
			try {
				$db->commit();
				return true;
			} catch (Throwable) {
				return false;
			}
		});
		$db->close();
		$this->assertSame((int) $hasCommitted, $reader->query('SELECT COUNT(*) FROM seats')->fetchColumn());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAStaleHandlersEmptyNestedTransactionLeavesItsCallersWhole(string $driver): void
	{
		$shop = $this->shop($driver);
		$db = $shop->db;
		$db->setNestTransactionsWithSavepoints(true);
		$handlers = [
			'commit' => static fn () => $db->transactional(static fn () => null),
			'twice' => static fn () => $db->transactional(static fn () => $db->transactional(static fn () => null)),
			'rollback' => static fn () => [$db->beginTransaction(), $db->rollBack()],
		];
		foreach ($handlers as $name => $handler) {
			$shop->other->beginTransaction();
			(new FenceGuard($shop->other))->check($name, FenceGuard::MAX_FENCE);
			$shop->other->commit();
			$db->beginTransaction();
			$db->insert('notes', ['body' => "$name 1"]);
			$this->assertRefused(fn () => $shop->handle(static function () use ($db, $handler): void {
				$handler();
				$db->insert('notes', ['body' => 'stale']);
			}, Shop::stamp($name)));
			$this->assertSame(1, $db->getTransactionNestingLevel(), $name);
			$db->insert('notes', ['body' => "$name 2"]);
			$db->commit();
		}
		$this->assertSame(['commit 1', 'commit 2', 'rollback 1', 'rollback 2', 'twice 1', 'twice 2'], $shop->notes());
	}

	/** The script itself plays the successor, so that the takeover comes after the check at its start. */
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAScriptThatCommitsIsRejectedAndTheNextMessageWorks(string $driver): void
	{
		$shop = $this->shop($driver);
		$shop->other->exec('CREATE VIEW tokens AS SELECT * FROM redislock_fences');
		$takeOver = 'BEGIN; UPDATE tokens SET fence = ' . FenceGuard::MAX_FENCE . ' WHERE fence > 0; COMMIT;';
		$write = static fn (string $body): string => "BEGIN; INSERT INTO notes (body) VALUES ('$body'); COMMIT;";
		try {
			$stale = static fn ($db) => $db->executeStatement($takeOver . $write('stale'));
			$this->assertRefused(static fn () => $shop->handle($stale));
			$shop->handle(static fn ($db) => $db->executeStatement($write('next')), Shop::stamp('b'));
		} finally {
			$shop->other->exec('DROP VIEW tokens');
		}
		$this->assertSame(['next'], $shop->notes());
	}

	public function testARefusedNativeDriverIsLeftWithoutATransaction(): void
	{
		$shop = $this->shop('sqlite', [
			'connections' => ['native' => ['driver' => 'sqlite3', 'path' => '%kernel.project_dir%/shop.sqlite']],
			'redislock' => ['fence_connections' => ['native']],
		]);
		$db = $shop->service('doctrine')->getConnection('native');
		$db->setNestTransactionsWithSavepoints(true);
		$write = static fn () => $db->insert('notes', ['body' => 'fenced']);
		$refuse = fn (Closure $handler) =>
			$this->assertSame('CannotFenceException', Shop::cause($this->failureOf(fn () => $shop->handle($handler))));
		$calls = [
			static fn () => $refuse(static fn () => $db->transactional($write)),
			static fn () => $refuse(static fn () => $db->transactional(static fn () => null)),
			static fn () => $refuse(static fn () => $db->transactional(static fn () => $db->transactional($write))),
			static fn () => $db->transactional(static fn () => $refuse(static fn () => $db->transactional($write))),
		];
		foreach ($calls as $index => $call) {
			$call();
			$this->assertSame(0, $db->getTransactionNestingLevel());
			$db->insert('notes', ['body' => "later $index"]);
			$this->assertCount($index + 1, $shop->notes());
		}
	}

	/** @return list<list<mixed>> what the application can learn from the exception and its causes */
	private function errorsOf(Connection $db, Closure $call): array
	{
		$errors = [];
		for ($error = $this->failureOf(static fn () => $call($db)); $error !== null; $error = $error->getPrevious()) {
			$errors[] = [
				$error::class,
				$error->getMessage(),
				$error->getCode(),
				$error instanceof Driver\Exception ? $error->getSQLState() : null,
				$error instanceof PDOException ? $error->errorInfo : null,
				$db->getTransactionNestingLevel(),
			];
		}
		$db->close();
		return $errors;
	}
}
