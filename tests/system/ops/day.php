<?php

/*
 * Plays a healthy day to the alert rules, for run.php. Real processes supply the counts of each event, so the test also
 * fails if the extension counts a harmless event as a harmful one.
 */

declare(strict_types=1);

const MINUTES_OF_A_DAY = 24 * 60;

/**
 * Runs one event of day_event.php in a process of its own, and returns its counters by their series.
 *
 * @param list<string> $php
 * @return array<string, int>
 */
function count_event(array $php, string $socket, string $event): array
{
	$prefix = 'ops-' . bin2hex(random_bytes(4)) . ':';
	$command = [...$php, __DIR__ . '/day_event.php', $socket, $prefix, $event];
	$process = proc_open($command, [['pipe', 'r'], ['pipe', 'w']], $pipes);
	if ($event === 'pause') {
		$pid = proc_get_status($process)['pid'];
		$client = new RedisLock\Client("unix://$socket", $prefix, timeout: 30.0);
		fgets($pipes[1]);
		exec("kill -STOP $pid");
		try {
			$client->lock('job:1')->synchronized(fn () => null, 30.0);
		} finally {
			exec("kill -CONT $pid");
		}
	}
	fclose($pipes[0]);
	preg_match_all('/^(redislock_\w+_total\S*) (\d+)$/m', stream_get_contents($pipes[1]), $samples);
	expect(proc_close($process) === 0 && $samples[1] !== [], "the event \"$event\" has failed");
	return array_combine($samples[1], array_map(intval(...), $samples[2]));
}

/** @return list<string> the events of one of the application's jobs in that minute */
function events_in(string $job, int $minute): array
{
	$isNight = $minute < 6 * 60;
	return match (true) {
		$minute === MINUTES_OF_A_DAY + 5 && $job === 'workers' => ['loss'],
		$minute % 240 === 0 => ['deployment'],
		$job === 'standby' => ['standby'],
		$minute % 50 === 0 => ['pause'],
		$job === 'leader' => ['leader'],
		$isNight => $minute % 20 === 0 ? ['traffic'] : [],
		default => ['traffic', 'traffic', 'traffic'],
	};
}

/**
 * Returns what Prometheus scrapes from a job in each minute of the day, and a little longer.
 *
 * @param array<string, array<string, int>> $counts by event and series
 * @return list<array{series: string, values: string}>
 */
function scrape_day(string $job, array $counts): array
{
	$input = [];
	foreach (array_keys(array_merge(...array_values($counts))) as $series) {
		$total = 0;
		$values = [];
		for ($minute = 0; $minute <= MINUTES_OF_A_DAY + 10; $minute++) {
			$events = events_in($job, $minute);
			$total += array_sum(array_map(fn (string $event): int => $counts[$event][$series] ?? 0, $events));
			$values[] = $total;
			if ($events === ['deployment']) {
				$total = 0;
			}
		}
		[$name, $labels] = explode('{', rtrim($series, '}')) + [1 => ''];
		$labels = rtrim("job=\"$job\",$labels", ',');
		$input[] = ['series' => $name . '{' . $labels . '}', 'values' => implode(' ', $values)];
	}
	return $input;
}

/** @param list<string> $php */
function check_day(array $php, string $socket, string $folder): void
{
	$counts = [];
	foreach (['traffic', 'pause', 'deployment', 'leader', 'standby', 'loss'] as $event) {
		$counts[$event] = count_event($php, $socket, $event);
	}
	$fired = 'count by (alertname, job) (max_over_time(ALERTS{severity="critical", alertstate="firing"}[2d]))';
	// The loss after midnight proves that the same series and the same query can show an alert.
	$lost = ['labels' => '{alertname="RedislockLost", job="workers"}', 'value' => 1];
	$test = [
		'interval' => '1m',
		'input_series' => array_merge(
			scrape_day('workers', $counts),
			scrape_day('leader', $counts),
			scrape_day('standby', $counts),
		),
		'promql_expr_test' => [
			['expr' => $fired, 'eval_time' => '24h', 'exp_samples' => []],
			['expr' => $fired, 'eval_time' => '24h10m', 'exp_samples' => [$lost]],
		],
	];
	$file = ['rule_files' => [OPS . '/redislock.rules.yml'], 'tests' => [$test]];
	file_put_contents("$folder/day.yml", json_encode($file, JSON_UNESCAPED_SLASHES));
	$ran = promtool('', 'test', 'rules', "$folder/day.yml");
	expect($ran['status'] === 0, "only the loss after a healthy day may raise a critical alert: $ran[output]");
}
