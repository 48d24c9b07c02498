<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use RedisLock\Pdo\CleanUp;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Input\InputOption;
use Symfony\Component\Console\Output\OutputInterface;

/** @internal */
#[AsCommand('redislock:clean-up', 'Delete the fence rows of locks that are no longer used')]
final class CleanUpCommand extends Command
{
	public function __construct(private readonly Databases $databases)
	{
		parent::__construct();
	}

	protected function configure(): void
	{
		$list = InputOption::VALUE_REQUIRED | InputOption::VALUE_IS_ARRAY;
		$this->addOption('connection', null, $list, 'A Doctrine connection; default: redislock.fence_connections');
		$this->addOption('days', null, InputOption::VALUE_REQUIRED, 'Keep the rows used in so many days', '62');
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
