<?php
/* The figures that README.md repeats from the tables of docs/reference/performance.md and bench/README.md. */
declare(strict_types=1);

final class Headlines
{
	private const README = __DIR__ . '/../README.md';

	/** @var array<string, array<string, float>> median seconds, by measurement and by the library's name in worker.php */
	public static array $seconds = [];

	public static function write(): void
	{
		['lock' => $lock, 'local lock' => $local, 'hand-over' => $handOver] = self::$seconds;
		$ms = static fn (float $seconds): string => number_format($seconds * 1e3, $seconds < 0.01 ? 2 : 0) . ' ms';
		$us = static fn (float $seconds): string => number_format($seconds * 1e6) . ' µs';
		$plain = 'phpredis by hand';
		$text = <<<TEXT

			- With Redis 1 ms away, acquiring and releasing a lock takes {$ms($lock['redislock'])},
			  including its fencing token. A plain `SET NX` lock takes {$ms($lock[$plain])}.
			  With a local Redis, ours takes {$us($local['redislock'])}, and the plain one {$us($local[$plain])}.
			- With a local Redis, a released lock reaches the next waiter in {$ms($handOver['redislock'])}.
			  Laravel's lock needs {$ms($handOver['Laravel, waiting'])}, and Symfony's {$ms($handOver['Symfony'])}.


			TEXT;
		$place = "~<!-- bench: headlines -->\n\K.*?(?=<!-- /bench -->)~s";
		$page = preg_replace($place, $text, (string) file_get_contents(self::README), 1, $found);
		if ($found !== 1) {
			throw new RuntimeException('README.md has no place for the headlines');
		}
		file_put_contents(self::README, $page);
	}
}
