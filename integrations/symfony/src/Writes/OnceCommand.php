<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Writes\IdCommand;
use RedisLock\Pdo\Writes\RawConnection;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Input\InputArgument;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Input\InputOption;
use Symfony\Component\Console\Output\OutputInterface;
use Symfony\Component\Console\Style\SymfonyStyle;

/** @internal */
#[AsCommand('redislock:once', IdCommand::DESCRIPTION)]
final class OnceCommand extends Command
{
	public function __construct(private readonly Databases $databases, private readonly Prefix $prefix)
	{
		parent::__construct();
	}

	protected function configure(): void
	{
		$this->addArgument('id', InputArgument::REQUIRED, 'The id, as given to once()');
		$this->addOption('resolve', description: 'Clear its mark, and keep the id');
		$this->addOption('forget', description: 'Delete the id, so that its callback runs again');
		$this->addOption('force', description: 'Do not ask first');
		$connection = 'The Doctrine connection of once(), unless it is the default one';
		$this->addOption('connection', null, InputOption::VALUE_REQUIRED, $connection);
	}

	protected function execute(InputInterface $input, OutputInterface $output): int
	{
		$name = $input->getOption('connection') ?: $this->databases->defaultName();
		$db = $this->databases->primary($name);
		// Without auto-commit, connecting begins a transaction, which would lose our change at the exit.
		$isOwnTransaction = !$db->isAutoCommit() && $db->getTransactionNestingLevel() <= 1;
		$command = new IdCommand(
			new RawConnection(Databases::pdo($db, $name), FenceGuard::DEFAULT_TABLE, Databases::HOW_TO_CREATE),
			$name,
			$this->prefix->get(),
			static fn (string $line) => $output->writeln($line, OutputInterface::OUTPUT_RAW),
			static fn (string $question): bool =>
				$input->getOption('force') || (new SymfonyStyle($input, $output))->confirm($question, false),
		);
		$id = (string) $input->getArgument('id');
		$status = $command->run($id, (bool) $input->getOption('resolve'), (bool) $input->getOption('forget'));
		if ($isOwnTransaction && $db->isTransactionActive()) {
			$db->commit();
		}
		return $status;
	}
}
