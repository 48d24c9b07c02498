<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Packages;

use Stancl\Tenancy\Database\Concerns\CentralConnection;
use Stancl\Tenancy\Middleware\InitializeTenancyByDomain;

/** docs/laravel/tenants.md with stancl/tenancy 3, and its default bootstrappers. */
final class StanclPageTest extends TenantsPageTestCase
{
	protected const TENANTS = ['acme', 'bolt'];

	protected const TENANT_MODEL = <<<'CODE'
		\Stancl\Tenancy\Database\Models\Tenant implements \Stancl\Tenancy\Contracts\TenantWithDatabase
		{
			use \Stancl\Tenancy\Database\Concerns\HasDatabase, \Stancl\Tenancy\Database\Concerns\HasDomains;

			public static function current(): self
			{
				return tenant();
			}
		}
		CODE;

	protected const ON_CENTRAL = CentralConnection::class;

	protected const ENTER = 'run';

	protected const MIDDLEWARE = InitializeTenancyByDomain::class;

	protected const COMMANDS = 'php artisan tenants:run';

	protected function packageSettings(): array
	{
		return [
			'database.connections.tenant' => null,
			'tenancy' => [
				'tenant_model' => 'App\Models\Tenant',
				'database' => ['central_connection' => self::CENTRAL] + config('tenancy.database'),
			] + config('tenancy'),
		];
	}

	/** The provider is the one that the package publishes. */
	protected function packageCode(): string
	{
		return "require base_path('vendor/stancl/tenancy/assets/TenancyServiceProvider.stub.php');"
			. 'app()->register(App\Providers\TenancyServiceProvider::class);'
			. self::block('// app/Providers/AppServiceProvider.php');
	}

	protected function registerTenant(string $id, string $domain, string $database): void
	{
		$this->database->pdo->exec(<<<SQL
			CREATE TABLE IF NOT EXISTS tenants (id TEXT, data JSON);
			CREATE TABLE IF NOT EXISTS domains (id SERIAL, domain TEXT, tenant_id TEXT);
			INSERT INTO tenants VALUES ('$id', '{"tenancy_db_name": "$database"}');
			INSERT INTO domains (domain, tenant_id) VALUES ('$domain', '$id')
			SQL);
	}
}
