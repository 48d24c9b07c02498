<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\DropIn;

use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Command\LockableTrait;
use Symfony\Component\Console\Input\ArrayInput;
use Symfony\Component\Console\Output\NullOutput;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;

/** Fails while it holds its lock. */
#[AsCommand('app:import')]
final class Import extends Command
{
	use LockableTrait {
		lock as public;
	}

	public function __construct(LockFactory $locks)
	{
		parent::__construct();
		$this->lockFactory = $locks;
	}

	#[AsMessageHandler]
	public function runWithoutTheConsole(\ArrayObject $message): void
	{
		$this->run(new ArrayInput([]), new NullOutput());
	}

	#[AsMessageHandler]
	public function doNothing(\stdClass $message): void
	{
	}

	protected function execute($input, $output): int
	{
		return $this->lock() ? throw new \RuntimeException('the feed is down') : self::SUCCESS;
	}
}
