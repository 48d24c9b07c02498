<?php
declare(strict_types=1);

namespace RedisLock\Tool\Commands;

use RedisLock\Tool\Support\Arguments;
use RedisLock\Tool\Redis\Context;
use RedisLock\Tool\Support\Option;

/** One subcommand. */
abstract class Command
{
	abstract public function name(): string;

	/** One line for the list of commands. */
	abstract public function summary(): string;

	/** What follows the name of the command. */
	abstract public function usage(): string;

	/** Some lines for --help. */
	abstract public function description(): string;

	/** @return list<Option> its own, beside those of all commands */
	public function options(): array
	{
		return [];
	}

	/** @return array<string, string> what to write instead of an option that it lacks, by option with its dashes */
	public function alternatives(): array
	{
		return [];
	}

	/** What to append to an error, if the command line is valid but may not mean what its author intended. */
	public function hint(Arguments $arguments): string
	{
		return '';
	}

	/** What its exit status means, where that is not as in ExitCode::common(). @return array<int, string> */
	public function exitCodes(): array
	{
		return [];
	}

	/** Do the options end after the first word, because what follows is another program's command line? */
	public function runsAnother(): bool
	{
		return false;
	}

	/** @return int the exit status */
	abstract public function run(Arguments $arguments, Context $context): int;
}
