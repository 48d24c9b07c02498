<?php

/*
 * Artisan as it behaves on Symfony's Console 8.2, which runs the command "parent:word" for "parent word", and lists
 * both commands in getCommandChain(). An older Console gets an imitation of that rule.
 */

declare(strict_types=1);

use Illuminate\Console\Application;
use Illuminate\Contracts\Console\Kernel;
use Symfony\Component\Console\CommandChain;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Output\ConsoleOutput;
use Symfony\Component\Console\Output\OutputInterface;

require 'vendor/autoload.php';
$app = require 'bootstrap/app.php';
$kernel = $app->make(Kernel::class);
$kernel->bootstrap();
if (!class_exists(CommandChain::class)) {
	$console = new class ($app, $app['events'], 'imitation') extends Application {
		/** @var list<string> */
		private array $names = [];

		public function doRun(InputInterface $input, OutputInterface $output): int
		{
			$words = $input->getRawTokens();
			$this->names = [$words[0]];
			if ($this->has($child = "$words[0]:$words[1]")) {
				$this->names[] = $child;
				$input = new ArgvInput(['', $child, ...array_slice($words, 2)]);
			}
			return parent::doRun($input, $output);
		}

		public function getCommandChain(): self
		{
			return $this;
		}

		public function getCommand(string $name): ?object
		{
			return in_array($name, $this->names, true) ? $this->get($name) : null;
		}
	};
	$kernel->setArtisan($console->setContainerCommandLoader());
}
exit($kernel->handle(new ArgvInput(), new ConsoleOutput()));
