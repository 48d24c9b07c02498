<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Packages;

use App\Models\Counter;
use Spatie\Multitenancy\Models\Concerns\UsesTenantConnection;
use Spatie\Multitenancy\Models\Tenant;
use Spatie\Multitenancy\Tasks\SwitchTenantDatabaseTask;
use Spatie\Multitenancy\Tasks\TasksCollection;

/** spatie/laravel-multitenancy */
final class MultitenancyTest extends PackageTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		config([
			'multitenancy.landlord_database_connection_name' => 'main',
			'multitenancy.tenant_database_connection_name' => 'second',
		]);
		$this->app->instance(TasksCollection::class, new TasksCollection([SwitchTenantDatabaseTask::class]));
		$this->database->pdo->exec(
			'CREATE TABLE tenants (id SERIAL PRIMARY KEY, database TEXT, created_at TIMESTAMP, updated_at TIMESTAMP)',
		);
	}

	public function testEachJobReloadsFromItsOwnTenant(): void
	{
		foreach ([100, 200] as $n) {
			$database = $this->tenantDatabase($n);
			Tenant::forceCreate(['database' => $database->name])->execute(fn () => $this->queue(
				TenantsCounter::find(1),
				static fn () => $database->pdo->exec('UPDATE counters SET n = n + 1'),
				static fn (Counter $counter) => $counter->n,
			));
		}
		$this->assertSame([101, 201], [$this->resultOfNextJob(), $this->resultOfNextJob()]);
	}

	public function testAModelDoesNotGetTheRowOfATenantThatAMiddlewareHasChosen(): void
	{
		$own = $this->tenantDatabase(100);
		$other = Tenant::forceCreate(['database' => $this->tenantDatabase(200)->name]);
		Tenant::forceCreate(['database' => $own->name])->execute(fn () => $this->queue(
			TenantsCounter::find(1),
			static fn () => [$other->makeCurrent(), $own->pdo->exec('UPDATE counters SET n = n + 1')],
			static fn (Counter $counter) => [$counter->n, TenantsCounter::find(1)->n],
		));
		$this->assertSame([101, 200], $this->resultOfNextJob());
	}
}

class TenantsCounter extends Counter
{
	use UsesTenantConnection;

	protected $table = 'counters';
}
