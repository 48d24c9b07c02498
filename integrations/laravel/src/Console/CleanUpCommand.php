<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use Illuminate\Console\Command;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Writes\Databases;
use RedisLock\Pdo\CleanUp;

/** @internal */
final class CleanUpCommand extends Command
{
	protected $signature = 'redislock:clean-up
		{--connection=* : The database connection to clean up (default: those in redislock.fence_connections)}
		{--days=62 : Keep the rows that were written within this many days}';

	protected $description = 'Delete old fencing tokens and once() IDs. Work whose ID has been deleted can run again';

	public function handle(): int
	{
		foreach (Databases::names((array) $this->option('connection')) as $name) {
			if (!$this->option('connection') && Databases::awaitsTenant($name)) {
				$this->warn("$name: skipped, because it exists only inside a tenant. Run this command for each tenant");
				continue;
			}
			$db = DB::connection($name);
			$cleanUp = new CleanUp($db->getPdo(), Databases::fenceTable($db));
			$this->line("$name: {$cleanUp->keepDays($this->option('days'))} deleted");
		}
		return self::SUCCESS;
	}
}
