<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Console;

use RedisLock\Pdo\Console\IdCommand;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Table\RawConnection;
use RedisLock\Symfony\Config\Prefix;
use RedisLock\Symfony\Writes\Databases;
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
		$this->addArgument('id', InputArgument::REQUIRED, 'The ID that was passed to once()');
		$this->addOption('resolve', description: 'Clear the "unfinished" flag, and keep the ID');
		$this->addOption('forget', description: 'Delete the ID, so that its callback can run again');
		$this->addOption('force', description: 'Do not ask for confirmation');
		$connection = 'The Doctrine connection that once() used, if not the default one';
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
