<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use Illuminate\Support\Facades\File;
use Illuminate\Support\Facades\Schema;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\NoRival\NoLock\ModelJob;
use RedisLock\Laravel\Tests\NoRival\NoLock\Runner;
use RedisLock\Laravel\Tests\NoRival\Program;
use RedisLock\Laravel\Tests\NoRival\Tables;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Support\NoLockComparison;
use RedisServer;

/**
 * Code that takes no lock must not notice the package. Each generated program runs with and without it, at two sizes.
 *
 * TEST_SEED chooses the first program, and TEST_PROGRAMS how many run on each database. A failure names the values that
 * repeat it. To add a step, name and perform it in NoRival/NoLock/CacheSteps, QueueSteps or TransactionSteps.
 */
final class NoLockTest extends DatabaseTestCase
{
	/** The only intended differences: calls that the control does not get. */
	private const EXTRA_CALLS = [
		// Laravel skips the middleware in dispatchNow(), so the bus asks the job whether it has a lock there.
		ModelJob::SKIPPED_MIDDLEWARE,
	];

	#[TestWith(['pgsql', 'production', 1000])]
	#[TestWith(['mysql', 'local', 2000])]
	#[TestWith(['sqlite', 'testing', 3000])]
	public function testAProgramEndsAsWithoutThePackage(string $kind, string $environment, int $defaultSeed): void
	{
		$this->useDatabase($kind);
		self::createTables();
		$ledger = new CounterDatabase('sqlite');
		$redis = RedisServer::start();
		$settings = ['app.env' => $environment] + self::settings($ledger, $redis);
		$first = (int) (getenv('TEST_SEED') ?: $defaultSeed);
		$count = (int) (getenv('TEST_PROGRAMS') ?: (getenv('TEST_LONG') ? 120 : 12));
		$seeds = range($first, $first + $count - 1);
		$control = $this->runPrograms(false, $settings, $seeds);
		$ours = $this->runPrograms(true, $settings, $seeds);
		$failures = [];
		foreach ($seeds as $seed) {
			$expected = File::json("$control/$seed");
			$lines = NoLockComparison::differences($expected, File::json("$ours/$seed"), self::EXTRA_CALLS);
			if ($lines !== []) {
				$program = new Program($seed, takesLock: false);
				$failures[] = implode("\n  ", ["TEST_SEED=$seed TEST_PROGRAMS=1: $program", ...$lines]);
			}
		}
		$this->assertSame(0, count($failures), implode("\n\n", $failures));
	}

	/** @return string the folder with the outcomes */
	private function runPrograms(bool $hasPackage, array $settings, array $seeds): string
	{
		$folder = Environment::folder() . "/$this->id-" . ($hasPackage ? 'ours' : 'control');
		mkdir($folder);
		$settings['cache.stores.main.driver'] = $hasPackage ? 'redislock' : 'redis';
		$arguments = var_export([$hasPackage, $settings, $this->database->dsn(), $folder], true);
		$run = '(new ' . Runner::class . "(...$arguments))->run(" . implode(', ', $seeds) . ');';
		$process = $this->phpProcess('-r', "require 'vendor/autoload.php'; $run");
		$this->assertSame(0, $process->wait(60 + 5 * count($seeds)), $process->output());
		return $folder;
	}

	private static function settings(CounterDatabase $ledger, RedisServer $redis): array
	{
		$server = ['host' => $redis->socket, 'port' => 0];
		$store = ['driver' => 'redis', 'connection' => 'cache', 'lock_connection' => 'default'];
		return [
			...config()->getMany(['database', 'queue']),
			'app.debug' => false,
			'database.connections.ledger' => $ledger->settings(),
			'database.redis.default' => $server,
			'database.redis.cache' => $server,
			'queue.connections.database.queue' => 'default',
			'cache.default' => 'main',
			'cache.stores' => [
				'main' => $store,
				'stock' => $store,
				'prefixed' => ['prefix' => 'fixed:'] + $store,
				'silent' => ['events' => false] + $store,
				'array' => ['driver' => 'array'],
				'own' => ['driver' => 'own'],
				'database' => config('cache.stores.database'),
			],
		];
	}

	private static function createTables(): void
	{
		Tables::create();
		Schema::create('job_batches', static function ($table): void {
			$table->string('id')->primary();
			foreach (['name', 'failed_job_ids', 'options'] as $column) {
				$table->longText($column);
			}
			$numbers = ['total_jobs', 'pending_jobs', 'failed_jobs', 'cancelled_at', 'created_at', 'finished_at'];
			foreach ($numbers as $column) {
				$table->integer($column)->nullable();
			}
		});
	}
}
