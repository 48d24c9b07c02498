<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use PHPUnit\Framework\Attributes\Group;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;

/** A listed connection that cannot be opened outside a tenant. */
#[Group('fence')]
final class TenantConnectionTest extends FenceTestCase
{
	public function testACentralMessageRunsAndATenantsWriteIsFenced(): void
	{
		$folder = sys_get_temp_dir() . '/tenant-' . getmypid();
		$shop = $this->shop('sqlite', [
			'connections' => ['tenant' => ['driver' => 'pdo_sqlite', 'path' => "$folder/db"]],
			'redislock' => ['fence_connections' => ['default', 'tenant']],
		]);
		$tenant = $shop->service('doctrine')->getConnection('tenant');
		$shop->handle(static fn () => $shop->db->executeStatement('UPDATE counters SET n = 1'));
		$this->assertEquals([[1, 1], false], [$shop->counters(), $tenant->isConnected()]);

		try {
			$this->assertRefused(static fn () => $shop->handle(static function () use ($folder, $tenant): void {
				mkdir($folder);
				Schema::create($pdo = new \PDO("sqlite:$folder/db"));
				$pdo->exec('CREATE TABLE bills (cents INT)');
				(new FenceGuard($pdo))->claim('a', FenceGuard::MAX_FENCE);
				$tenant->insert('bills', ['cents' => 1]);
			}));
		} finally {
			unlink("$folder/db");
			rmdir($folder);
		}
	}
}
