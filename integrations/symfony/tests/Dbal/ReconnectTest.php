<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Dbal;

use Doctrine\DBAL\Connection;
use PDO;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;

/** A fenced handler stays on the primary. */
#[Group('fence')]
final class ReconnectTest extends FenceTestCase
{
	#[TestWith([[]])]
	#[TestWith([['fence_writes' => true]])]
	public function testAHandlerClaimsAndReadsOnThePrimaryAfterItHasLeftIt(array $settings): void
	{
		$replica = sys_get_temp_dir() . '/stale-replica-' . getmypid();
		$this->shop('sqlite')->other->exec("VACUUM INTO '$replica'");
		$replicas = ['driver' => 'pdo_sqlite', 'replicas' => ['old' => ['path' => $replica]], 'keep_replica' => true];
		try {
			$shop = $this->shop('sqlite', ['connections' => ['default' => $replicas], 'redislock' => $settings]);
			$shop->other->exec('UPDATE counters SET n = 1');
			$query = 'SELECT n FROM counters WHERE id = ';
			foreach ([$shop->db->close(...), $shop->db->ensureConnectedToReplica(...)] as $leave) {
				$this->assertEquals([1, 1], $shop->handle(static function (Connection $db) use ($leave, $query): array {
					$leave();
					$plain = $db->fetchOne("$query 1");
					$leave();
					return [$plain, $db->fetchOne("$query ?", [1])];
				}));
			}
			$this->assertRefused(static fn () => $shop->handle(static function (Connection $db) use ($shop, $query) {
				$db->close();
				$shop->overtake();
				$db->fetchOne("$query 1");
			}));
			$claims = (new PDO("sqlite:$replica"))->query('SELECT COUNT(*) FROM redislock_fences')->fetchColumn();
			$this->assertSame(0, $claims);
			$shop->db->close();
			$this->assertEquals(0, $shop->db->fetchOne("$query 1"), 'other code still uses the replica');
		} finally {
			unlink($replica);
		}
	}

	public function testAWriteDuringAnUnbufferedReadOnMySqlIsRefusedWithTheRemedy(): void
	{
		$buffered = constant((PHP_VERSION_ID >= 80400 ? 'Pdo\Mysql::' : 'PDO::MYSQL_') . 'ATTR_USE_BUFFERED_QUERY');
		$shop = $this->shop('mysql');
		$problem = $this->failureOf(static fn () => $shop->handle(static function (Connection $db) use ($buffered) {
			$db->getNativeConnection()->setAttribute($buffered, false);
			foreach ($db->iterateColumn('SELECT id FROM counters') as $id) {
				$db->update('counters', ['n' => 1], ['id' => $id]);
			}
		}));
		$this->assertStringContainsString('Read in chunks', $problem->getMessage());
	}
}
