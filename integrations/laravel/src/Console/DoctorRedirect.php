<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use Illuminate\Console\Command;

/**
 * Names the right command for a user who expects redislock:doctor beside redislock:install. Artisan's own suggestions
 * would only list the commands with a colon.
 *
 * @internal
 */
final class DoctorRedirect extends Command
{
	use SharesNameWithTool;

	protected $name = 'redislock:doctor';

	protected $description = 'There is no such command. Leave out the colon: php artisan redislock doctor';

	protected $hidden = true;

	protected function configure(): void
	{
		parent::configure();
		// Accept the options of doctor, because an error about them would hide the message.
		$this->ignoreValidationErrors();
	}

	public function handle(): int
	{
		$this->error($this->getDescription());
		return self::INVALID;
	}
}
