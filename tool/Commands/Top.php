<?php
declare(strict_types=1);

namespace RedisLock\Tool\Commands;

use RedisLock\Tool\Redis\Context;
use RedisLock\Tool\Support\Arguments;
use RedisLock\Tool\Support\ExitCode;
use RedisLock\Tool\Support\Interrupted;
use RedisLock\Tool\Support\Option;
use RedisLock\Tool\Support\Output;
use RedisLock\Tool\Support\Signals;
use RedisLock\Tool\Support\Stop;
use RedisLock\Tool\Support\UsageError;
use RedisLock\Tool\Top\Row;
use RedisLock\Tool\Top\Sampler;
use RedisLock\Tool\Top\Screen;
use RedisLock\Tool\Top\Server;
use RedisLock\Tool\Top\View;

final class Top extends Command
{
	private const ORDERS = ['busiest', 'name', 'left'];

	public function name(): string
	{
		return 'top';
	}

	public function summary(): string
	{
		return 'show a live view of the busiest locks';
	}

	public function usage(): string
	{
		return '[OPTION]… [PATTERN]';
	}

	public function description(): string
	{
		return <<<'TEXT'
			Shows a live view of up to 500 locks that match PATTERN. Press q to quit, or s to change the sort
			order. If stdout is not a terminal, each update is printed below the previous one.

			Locks are discovered gradually with SCAN. The view is marked "incomplete" while some may be missing,
			for example on a server with many keys. Use ls for a full scan.

			Each lock is sampled several times per second (see --looks). BUSY is the percentage of samples in
			which it was held. HANDS/S is how many times per second it changed hands; a leading > means that it
			changes faster than it is sampled.

			WAITING is as in ls, so it does not count jobs that have gone back to a framework's queue. In the
			header, "blocked" and "handoffs" are the server's own counts of blocked clients and RPUSH commands,
			so they include other applications.
			TEXT;
	}

	public function options(): array
	{
		return [
			new Option('interval', 'SECONDS', 'the time between screen updates (default: 1)', 'i'),
			new Option('looks', 'N', 'how many times per second to sample the locks, from 1 to 50 (default: 5)'),
			new Option('count', 'N', 'exit after N screen updates', 'n'),
			new Option('sort', 'COLUMN', 'sort by "busiest", "name" or "left", the remaining time (default: busiest)'),
		];
	}

	public function run(Arguments $arguments, Context $context): int
	{
		$words = $arguments->take(0, 1, 'top ' . $this->usage());
		$interval = $arguments->seconds('interval', 1, 0.1, 3600);
		$looks = $arguments->whole('looks', 5, 1, 50);
		$count = $arguments->has('count') ? $arguments->whole('count', 1, 1, PHP_INT_MAX >> 32) : null;
		$by = $arguments->value('sort') ?? 'busiest';
		in_array($by, self::ORDERS, true) || throw new UsageError('--sort must be busiest, name or left');
		function_exists('pcntl_signal') || throw new Stop('top needs the PHP extension pcntl', ExitCode::CONFIG);
		$sampler = new Sampler($context, $words[0] ?? '*');
		$sampler->askServers();
		$sampler->look();
		if ($sampler->problem !== null) {
			throw new Stop($sampler->problem, ExitCode::UNAVAILABLE);
		}
		$view = new View($context->out->terminal, $context->prefix, $context->isQuorum());
		$screen = $context->out->json || !stream_isatty(STDOUT) ? null : new Screen($context->out->terminal);
		(new Signals())->throwing();
		try {
			$screen?->open();
			for ($drawn = 0; $count === null || $drawn < $count; $drawn++) {
				if (!$this->wait($sampler, $interval, $looks, $screen, $by)) {
					return ExitCode::OK;
				}
				$sampler->askServers();
				$this->draw($context, $sampler, $view, $screen, $by, $interval);
			}
			return ExitCode::OK;
		} finally {
			$screen?->close();
		}
	}

	/** Looks at the locks for one interval. False: the user wants to end. */
	private function wait(Sampler $sampler, float $interval, int $looks, ?Screen $screen, string &$by): bool
	{
		for ($end = hrtime(true) / 1e9 + $interval; ($left = $end - hrtime(true) / 1e9) > 0;) {
			$key = $screen === null ? (usleep((int) (min($left, 1 / $looks) * 1e6)) ?? '') : $screen->key(min($left, 1 / $looks));
			if ($key === 'q') {
				return false;
			}
			if ($key === 's') {
				$by = self::ORDERS[(array_search($by, self::ORDERS, true) + 1) % count(self::ORDERS)];
				return true;
			}
			$sampler->look();
		}
		return true;
	}

	private function draw(Context $context, Sampler $sampler, View $view, ?Screen $screen, string $by, float $interval): void
	{
		if ($context->out->json) {
			$context->out->json([
				'time' => gmdate('Y-m-d\TH:i:s\Z'), 'problem' => $sampler->problem,
				'incomplete' => $sampler->incomplete(),
				'servers' => array_map(fn (Server $server) => $server->forJson(), $sampler->servers()),
				'locks' => array_map(fn (Row $row) => $row->forJson(), $sampler->rows($by)),
			]);
			return;
		}
		[$width, $height] = $context->out->terminal->size();
		if ($screen === null) {
			Output::write(implode("\n", $view->lines($sampler, $by, $interval, $width, null)) . "\n\n");
		} else {
			$screen->draw(
				$view->lines($sampler, $by, $interval, $width, $height),
				"q: quit · s: change the sort order (by $by)",
			);
		}
	}
}
