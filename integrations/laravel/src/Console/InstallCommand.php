<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use Exception;
use Illuminate\Console\Command;
use Illuminate\Console\ConfirmableTrait;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Doctor\TableCheck;
use RedisLock\Pdo\FenceGuard;

/**
 * Prepares an application for Fenced. Each step first looks whether it is needed, so a second run changes nothing.
 *
 * @internal
 */
final class InstallCommand extends Command
{
	use ConfirmableTrait;

	protected $signature = 'redislock:install
		{--force : Do not ask for confirmation in production}';

	protected $description = 'Create the fence table, choose a Redis store for the locks, and check the setup';

	public function handle(LockStores $stores): int
	{
		if (!$this->confirmToProceed()) {
			return self::FAILURE;
		}
		// The database may not exist yet, and migrate can create it.
		$hadTable = TableCheck::exists();
		if ($hadTable) {
			$this->components->info('The fence table exists.');
		}
		$hasMigrated = $hadTable || $this->createTable();
		(new StoreChoice($stores, $this->components, $hadTable))->make();
		$this->showSchedule();
		$status = $this->call('redislock', ['arguments' => ['doctor']]);
		return $hasMigrated ? $status : self::FAILURE;
	}

	/** @return bool false if the migration has failed */
	private function createTable(): bool
	{
		if ($this->findDefinition() === null) {
			$this->call('vendor:publish', ['--tag' => 'redislock-migrations']);
		}
		$file = $this->findDefinition();
		$isMigration = $file !== null && str_ends_with($file, '.php');
		if ($this->wouldLoadDump()) {
			$this->explainDump($isMigration ? $file : dirname(__DIR__, 2) . '/database/migrations');
			return true;
		}
		if (!$isMigration || !$this->confirm('Run the migration that creates the fence table?', true)) {
			$this->components->warn('Run "php artisan migrate" to create the fence table.');
			return true;
		}
		try {
			// Only this one, because the application's own pending migrations may not be ready.
			return $this->call('migrate', ['--path' => $file, '--realpath' => true, '--force' => true]) === 0;
		} catch (Exception $problem) {
			$this->components->error(Printable::text("The migration has failed: {$problem->getMessage()}"));
			return false;
		}
	}

	/** @return string|null the schema dump or the migration, of any name, that gives the default connection its table */
	private function findDefinition(): ?string
	{
		$migrator = $this->laravel->make('migrator');
		$migrations = $migrator->getMigrationFiles([...$migrator->paths(), database_path('migrations')]);
		foreach ($migrations as $file) {
			$code = php_strip_whitespace($file);
			$isForDefault = preg_match('/protected \$connection ?=/', $code) !== 1;
			if ($isForDefault && str_contains($code, FenceGuard::DEFAULT_TABLE)) {
				return $file;
			}
		}
		$dump = self::findDump();
		$sql = $dump === null ? '' : (string) file_get_contents($dump);
		return str_contains($sql, FenceGuard::DEFAULT_TABLE) ? $dump : null;
	}

	/** @return string|null the one that migrate would choose for the default connection */
	private static function findDump(): ?string
	{
		$path = database_path('schema/' . Str::before(config('database.default'), '::') . '-schema');
		return Arr::first(["$path.dump", "$path.sql"], static fn (string $file): bool => is_file($file));
	}

	/** If no migration has run yet, migrate first loads the schema dump, which drops the tables that it names. */
	private function wouldLoadDump(): bool
	{
		$hasRunAny = fn (): bool => $this->laravel->make('migrator')->hasRunAnyMigrations();
		return self::findDump() !== null && !rescue($hasRunAny, false, report: false);
	}

	/** An empty database needs its dump, and one with tables must never get it. */
	private function explainDump(string $migration): void
	{
		$this->components->warn('The fence table was not created. No migration has run on this database, so Laravel '
			. 'would first load your schema dump, which can empty the existing tables.');
		$this->line('  If the database is empty, run: php artisan migrate');
		$path = escapeshellarg(Str::after($migration, base_path() . DIRECTORY_SEPARATOR));
		$this->line("  To keep its tables, run: php artisan migrate --schema-path=none --realpath --path=$path");
		$this->newLine();
	}

	private function showSchedule(): void
	{
		foreach ($this->laravel->make(Schedule::class)->events() as $event) {
			if (str_contains((string) $event->command, 'redislock:clean-up')) {
				$this->components->info("The fence table's clean-up is scheduled.");
				return;
			}
		}
		$this->components->info("To schedule the fence table's clean-up, add this line to routes/console.php:");
		$this->line("  Schedule::command('redislock:clean-up')->daily();");
		$this->newLine();
	}
}
