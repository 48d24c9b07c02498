<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Console;

use RedisLock\Pdo\CleanUp;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Input\InputOption;
use Symfony\Component\Console\Output\OutputInterface;

/** @internal */
#[AsCommand(
	'redislock:clean-up',
	'Delete old fencing tokens and once() IDs. Work whose ID has been deleted can run again',
)]
final class CleanUpCommand extends Command
{
	public function __construct(private readonly Databases $databases)
	{
		parent::__construct();
	}

	protected function configure(): void
	{
		$list = InputOption::VALUE_REQUIRED | InputOption::VALUE_IS_ARRAY;
		$this->addOption(
			'connection',
			null,
			$list,
			'The Doctrine connection to clean up (default: those in redislock.fence_connections)',
		);
		$this->addOption(
			'days',
			null,
			InputOption::VALUE_REQUIRED,
			'Keep the rows that were written within this many days',
			'62',
		);
	}

	protected function execute(InputInterface $input, OutputInterface $output): int
	{
		foreach ($input->getOption('connection') ?: $this->databases->names as $name) {
			$cleanUp = new CleanUp(Databases::pdo($this->databases->primary($name), $name));
			$output->writeln("$name: {$cleanUp->keepDays($input->getOption('days'))} deleted");
		}
		return self::SUCCESS;
	}
}
