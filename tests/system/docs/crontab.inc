<?php

/* For run.php: several servers have the same line with `redislock run`, and each line promises something else. */

declare(strict_types=1);

/** Starts a line of the manual as cron would, with another program in the place of the reader's. */
final class CronLine
{
	public const SKIPS = ['output' => '', 'status' => 0];

	/** @var list<string> */
	private readonly array $environment;

	public function __construct(private readonly string $line, string $socket, string $folder)
	{
		$this->environment = [
			"PATH=$folder:" . getenv('PATH'),
			"REDISLOCK_SERVERS=unix://$socket",
			'REDISLOCK_PREFIX=crontab-' . bin2hex(random_bytes(6)) . ':',
		];
	}

	/** @return list<string> */
	public function command(string $script): array
	{
		$job = 'sh -c ' . escapeshellarg($script) . ' job';
		$line = preg_replace_callback('~(?<= -- )\S+~', fn () => $job, $this->line);
		return ['env', ...$this->environment, 'sh', '-c', $line];
	}

	/**
	 * Runs a job that prints a line and lasts until its standard input is closed. Another server starts in between.
	 *
	 * @return list<array{output: string, status: int}> the results of both
	 */
	public function overlap(string $script): array
	{
		$command = $this->command($script);
		$first = proc_open($command, [['pipe', 'r'], ['pipe', 'w'], ['redirect', 1]], $pipes)
			?: throw new RuntimeException('the first server cannot start its command');
		$output = fgets($pipes[1]);
		$second = run($command);
		fclose($pipes[0]);
		$output .= stream_get_contents($pipes[1]);
		return [['output' => $output, 'status' => proc_close($first)], $second];
	}
}

/**
 * @param string $folder a temporary folder that contains the `redislock` command
 * @return string|null what went wrong
 */
function problem_of_crontab(string $crontab, string $socket, string $folder): ?string
{
	// Cron ends a command at a percent sign without a backslash.
	if (preg_match('~\A(?:[\d*]\S* (?:\S+ ){4})?(redislock run (?:\\\\%|[^%\n])+)\n\z~', $crontab, $match) !== 1) {
		return 'it must be one line with redislock run, and a backslash before each %';
	}
	// The second server must give up while the first one is still at work.
	$line = new CronLine(preg_replace(['/\\\\%/', '/--wait \d+/'], ['%', '--wait 0.1'], $match[1]), $socket, $folder);
	$ends = fn (string $output, int $status = 0): array => compact('output', 'status');

	if (str_contains($crontab, '/bin/report')) {
		$promise = 'one server runs the job, and both an early and a late one skip it silently';
		$seen = [...$line->overlap('echo report; cat'), run($line->command('echo report'))];
		$expected = [$ends("report\n"), CronLine::SKIPS, CronLine::SKIPS];
	} elseif (str_contains($crontab, '/bin/worker')) {
		$promise = 'no second daemon starts beside the first, and one does after its end';
		$daemon = 'if [ "$1" = --no-daemon ]; then echo up; cat; else setsid --fork echo up; fi';
		$seen = [...$line->overlap($daemon), run($line->command($daemon))];
		$expected = [$ends("up\n"), CronLine::SKIPS, $ends("up\n")];
	} elseif (str_contains($crontab, '/bin/charge-fees')) {
		$promise = 'a start is skipped during a run, and the next one gets the month again after a kill';
		$month = 'echo "$1" | tr 0-9 N';
		$seen = [...$line->overlap("$month; cat; kill -9 \$\$"), run($line->command($month))];
		$expected = [$ends("NNNN-NN\n", 137), CronLine::SKIPS, $ends("NNNN-NN\n")];
	} elseif (str_contains($crontab, 'bin/migrate')) {
		$promise = 'a server whose wait runs out fails, and a later one migrates too';
		[$first, $second] = $line->overlap('echo migrated; cat');
		$seen = [$first, $second['status'], run($line->command('echo migrated'))];
		$expected = [$ends("migrated\n"), 1, $ends("migrated\n")];
	} else {
		return 'crontab.inc does not know its program';
	}
	return $seen === $expected ? null : "$promise: " . json_encode($seen);
}
