<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Packages;

use App\Models\Counter;
use Illuminate\Support\Facades\Event;
use Stancl\Tenancy\Bootstrappers\DatabaseTenancyBootstrapper;
use Stancl\Tenancy\Bootstrappers\QueueTenancyBootstrapper;
use Stancl\Tenancy\Contracts\TenantWithDatabase;
use Stancl\Tenancy\Database\Concerns\HasDatabase;
use Stancl\Tenancy\Database\Models\Tenant;
use Stancl\Tenancy\Events\TenancyEnded;
use Stancl\Tenancy\Events\TenancyInitialized;
use Stancl\Tenancy\Listeners\BootstrapTenancy;
use Stancl\Tenancy\Listeners\RevertToCentralContext;

/** stancl/tenancy */
final class TenancyTest extends PackageTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		config([
			'tenancy.tenant_model' => Customer::class,
			'tenancy.database.central_connection' => 'main',
			'tenancy.bootstrappers' => [DatabaseTenancyBootstrapper::class, QueueTenancyBootstrapper::class],
		]);
		Event::listen(TenancyInitialized::class, BootstrapTenancy::class);
		Event::listen(TenancyEnded::class, RevertToCentralContext::class);
		$this->database->pdo->exec(
			'CREATE TABLE tenants (id TEXT PRIMARY KEY, data JSON, created_at TIMESTAMP, updated_at TIMESTAMP)',
		);
	}

	public function testATenantKeepsWhatAnotherWriterHasPutIntoItsData(): void
	{
		$other = static function (): void {
			$tenant = Customer::find('a');
			unset($tenant->trial);
			$tenant->update(['plan' => 'pro', 'customer' => 'c7']);
		};
		$tenant = Customer::create(['id' => 'a', 'plan' => 'free', 'trial' => true]);
		$this->queue($tenant, $other, static fn (Customer $tenant) => $tenant->update(['domain' => 'a.test']));
		$this->assertTrue($this->resultOfNextJob());
		$stored = json_decode($this->column('SELECT data FROM tenants')[0], true);
		// The package copies the timestamps there at every update.
		unset($stored['created_at'], $stored['updated_at']);
		$this->assertEquals(['plan' => 'pro', 'customer' => 'c7', 'domain' => 'a.test'], $stored);
	}

	public function testEachJobReloadsFromItsOwnTenant(): void
	{
		foreach (['a' => 100, 'b' => 200] as $id => $n) {
			$database = $this->tenantDatabase($n);
			Customer::create(['id' => $id, 'tenancy_db_name' => $database->name])->run(fn () => $this->queue(
				Counter::find(1),
				static fn () => $database->pdo->exec('UPDATE counters SET n = n + 1'),
				static fn (Counter $counter) => $counter->n,
			));
		}
		$this->assertSame([101, 201], [$this->resultOfNextJob(), $this->resultOfNextJob()]);
	}

	public function testACentralModelAfterAMiddlewareHasChosenATenant(): void
	{
		$tenant = Customer::create(['id' => 'a', 'tenancy_db_name' => $this->tenantDatabase(100)->name]);
		$early = fn () => [tenancy()->initialize($tenant), $this->database->pdo->exec('UPDATE counters SET n = 1')];
		$this->queue(Counter::find(1), $early, static fn (Counter $counter) => [$counter->n, Counter::find(1)->n]);
		$this->assertSame([1, 100], $this->resultOfNextJob());
	}
}

class Customer extends Tenant implements TenantWithDatabase
{
	use HasDatabase;
}
