<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use ChargeInvoice;
use Checkout;
use Closure;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Application as Laravel;
use Illuminate\Foundation\Testing\RefreshDatabase;
use Illuminate\Support\Facades\DB;
use Payments;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\RedisLockServiceProvider;
use RemotePayments;

final class Invoice extends Model
{
	public $timestamps = false;
}

final class SendReceipt
{
	public static function dispatch(int $invoice): void
	{
		RemotePayments::call('receipt');
	}
}

class_alias(Invoice::class, 'Invoice');
class_alias(SendReceipt::class, 'SendReceipt');

final class App extends Application
{
	public const QUEUED = 'SELECT COUNT(*) FROM jobs';
	public const EMPTY_QUEUE = 'DELETE FROM jobs';
	public const REDELIVER = 'UPDATE jobs SET reserved_at = NULL, available_at = 0';

	private readonly Kernel $kernel;

	public function __construct(array $settings)
	{
		@mkdir("$settings[folder]/bootstrap/cache", recursive: true);
		$providers = [RedisLockServiceProvider::class];
		$app = Laravel::configure($settings['folder'])->withProviders($providers, false)->withExceptions()->create();
		$this->kernel = $app->make(Kernel::class);
		$this->kernel->bootstrap();
		config([
			'logging.default' => 'errorlog',
			'cache.default' => 'array',
			'cache.stores.locks' => ['driver' => 'redislock', 'servers' => $settings['redis']],
			'database.redis' => ['default' => ['host' => "$settings[folder]/no-redis", 'port' => 0]],
			'redislock.store' => 'locks',
			'redislock.fenced.lease' => $settings['ttl'],
			'database.default' => 'main',
			'database.connections.main' => $settings['database'],
			'queue.default' => 'database',
			'queue.failed.driver' => 'null',
		]);
		$app->bind(Payments::class, RemotePayments::class);
		$this->checkout = $app->make(Checkout::class);
	}

	public function createQueue(): void
	{
		DB::statement('CREATE TABLE jobs (id SERIAL PRIMARY KEY, queue TEXT, payload TEXT, attempts INT, '
			. 'reserved_at BIGINT, available_at BIGINT, created_at BIGINT)');
	}

	public function dispatch(int $invoice): void
	{
		ChargeInvoice::dispatch($invoice);
	}

	public function chargeNow(int $invoice): void
	{
		ChargeInvoice::dispatchSync($invoice);
	}

	public function work(): void
	{
		$this->kernel->call('queue:work --once --sleep=0 --quiet');
	}

	/** Makes the call inside the transaction that RefreshDatabase puts around a test. */
	public function inTest(string $method, mixed ...$arguments): mixed
	{
		$manager = app('db.transactions');
		$test = new class (app()) {
			use RefreshDatabase;

			public Closure $end;

			public function __construct(public Laravel $app)
			{
			}

			public function beforeApplicationDestroyed(Closure $end): void
			{
				$this->end = $end;
			}
		};
		$test->beginDatabaseTransaction();
		try {
			return $this->$method(...$arguments);
		} finally {
			($test->end)();
			DB::setTransactionManager(app()->instance('db.transactions', $manager));
			DB::reconnect();
		}
	}

	public function chargeAfterCommit(int $invoice): void
	{
		DB::transaction(function () use ($invoice): void {
			ChargeInvoice::dispatch($invoice)->onConnection('sync')->afterCommit();
		});
	}

	protected function rollBackAfter(Closure $work): mixed
	{
		DB::beginTransaction();
		try {
			return $work();
		} finally {
			DB::rollBack();
		}
	}

	protected function locked(string $name, Closure $work, ?array $id = null): void
	{
		Fenced::writes($name)->run(fn () => $id === null ? $work() : Fenced::once($id, $work));
	}

	protected function value(string $sql): mixed
	{
		return DB::scalar($sql);
	}

	public function execute(string $sql): int
	{
		return DB::affectingStatement($sql);
	}
}
