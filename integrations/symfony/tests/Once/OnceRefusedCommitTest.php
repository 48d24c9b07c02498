<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;

/** The commit of once() fails while its transaction stays open, although DBAL no longer counts it. */
#[Group('fence')]
final class OnceRefusedCommitTest extends FenceTestCase
{
	public function testAWriteAfterADeferredConstraintHasFailedIsCommitted(): void
	{
		$app = $this->shop('sqlite', ['once' => true]);
		$app->db->executeStatement('PRAGMA foreign_keys = ON; '
			. 'CREATE TABLE extra (counter INT REFERENCES counters (id) DEFERRABLE INITIALLY DEFERRED)');
		try {
			$insert = static fn () => $app->db->insert('extra', ['counter' => 99]);
			$this->failureOf(static fn () => $app->service('once')->run('id', $insert));
			$app->db->insert('notes', ['body' => 'next']);
			$this->assertSame([['next'], []], [$app->notes(), $app->column('SELECT counter FROM extra')]);
		} finally {
			$app->db->close();
			$app->dropTables('extra');
		}
	}

	public function testSoIsAWriteAfterAnUnreadResultOnMySql(): void
	{
		$app = $this->shop('mysql', ['once' => true]);
		$read = static function () use ($app, &$rows): void {
			$buffered = constant((PHP_VERSION_ID >= 80400 ? 'Pdo\Mysql::' : 'PDO::MYSQL_') . 'ATTR_USE_BUFFERED_QUERY');
			$app->db->getNativeConnection()->setAttribute($buffered, false);
			$rows = $app->db->getNativeConnection()->query('SELECT * FROM counters');
		};
		$this->failureOf(static fn () => $app->service('once')->run('id', $read));
		$rows = null;
		$app->db->insert('notes', ['body' => 'next']);
		$this->assertSame(['next'], $app->notes());
	}
}
