<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Packages;

use Spatie\Multitenancy\Http\Middleware\NeedsTenant;
use Spatie\Multitenancy\Models\Concerns\UsesLandlordConnection;
use Spatie\Multitenancy\Tasks\PrefixCacheTask;
use Spatie\Multitenancy\Tasks\SwitchTenantDatabaseTask;
use Spatie\Multitenancy\TenantFinder\DomainTenantFinder;

/** docs/laravel/tenants.md with spatie/laravel-multitenancy, which switches the database and cache.prefix. */
class SpatiePageTest extends TenantsPageTestCase
{
	protected const TENANTS = ['1', '2'];

	protected const TENANT_MODEL = '\Spatie\Multitenancy\Models\Tenant {}';

	protected const ON_CENTRAL = UsesLandlordConnection::class;

	protected const ENTER = 'execute';

	protected const MIDDLEWARE = NeedsTenant::class;

	protected const COMMANDS = 'php artisan tenants:artisan';

	protected function packageSettings(): array
	{
		return [
			'database.connections.tenant' => ['database' => null] + $this->database->settings(),
			'multitenancy' => [
				'tenant_finder' => DomainTenantFinder::class,
				'tenant_model' => 'App\Models\Tenant',
				'switch_tenant_tasks' => [PrefixCacheTask::class, SwitchTenantDatabaseTask::class],
				'landlord_database_connection_name' => self::CENTRAL,
				'tenant_database_connection_name' => 'tenant',
				'not_tenant_aware_jobs' => ['App\Jobs\CentralWork'],
			] + config('multitenancy'),
		];
	}

	protected function packageCode(): string
	{
		return '';
	}

	protected function registerTenant(string $id, string $domain, string $database): void
	{
		$this->database->pdo->exec(<<<SQL
			CREATE TABLE IF NOT EXISTS tenants (id INT, domain TEXT, database TEXT);
			INSERT INTO tenants VALUES ($id, '$domain', '$database')
			SQL);
	}
}
