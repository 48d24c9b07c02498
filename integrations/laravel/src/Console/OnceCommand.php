<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use Illuminate\Console\Command;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Writes\ConnectionName;
use RedisLock\Laravel\Writes\PdoSwitch;
use RedisLock\Pdo\Console\IdCommand;
use Symfony\Component\Console\Output\OutputInterface;

/** @internal */
final class OnceCommand extends Command
{
	protected $signature = 'redislock:once
		{id : The ID that was passed to once()}
		{--resolve : Clear the "unfinished" flag, and keep the ID}
		{--forget : Delete the ID, so that its callback can run again}
		{--force : Do not ask for confirmation}
		{--connection= : The database connection that once() used, if not the default one}
		{--store= : The cache store that the job used, if not the default one (only needed with fence_by_prefix)}';

	protected $description = IdCommand::DESCRIPTION;

	public function handle(LockStores $stores): int
	{
		$name = ConnectionName::base($this->input->getOption('connection') ?: DB::getDefaultConnection());
		$db = DB::connection($name);
		$db->reconnectIfMissingConnection();
		$command = new IdCommand(
			PdoSwitch::session($db, $db->getPdo())->raw,
			$name,
			$this->prefix($stores),
			fn (string $line) => $this->output->writeln($line, OutputInterface::OUTPUT_RAW),
			fn (string $question): bool => $this->option('force') || $this->confirm($question),
		);
		$id = (string) $this->input->getArgument('id');
		return $command->run($id, (bool) $this->option('resolve'), (bool) $this->option('forget'));
	}

	private function prefix(LockStores $stores): ?string
	{
		if (!Settings::isOn('fence_by_prefix')) {
			return null;
		}
		$store = $this->input->getOption('store');
		return $store === null ? $stores->prefix() : $stores->get($store)->lockPrefix();
	}
}
