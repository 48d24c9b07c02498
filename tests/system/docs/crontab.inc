<?php

/* For run.php: three servers have the same crontab, and its job must run on only one of them. */

declare(strict_types=1);

/**
 * Starts the command on one server, on a second while the job runs, and on a third after the job has ended.
 *
 * @param string $folder a temporary folder that contains the `redislock` command
 * @return string|null what went wrong
 */
function problem_of_crontab(string $crontab, string $socket, string $folder): ?string
{
	// Without the first line, each server would use its own Redis.
	if (preg_match('~\AREDISLOCK_SERVERS=\S+\n(?:\S+ ){5}(.+ )/srv/app/bin/report\n\z~', $crontab, $match) !== 1) {
		return 'it must set REDISLOCK_SERVERS and schedule /srv/app/bin/report';
	}
	// The job lasts until its standard input is closed.
	$job = "sh -c 'echo report; cat'";
	$environment = ["PATH=$folder:" . getenv('PATH'), "REDISLOCK_SERVERS=unix://$socket"];
	$environment[] = 'REDISLOCK_PREFIX=crontab-' . bin2hex(random_bytes(6)) . ':';
	$command = ['env', ...$environment, 'sh', '-c', $match[1] . $job];

	$first = proc_open($command, [['pipe', 'r'], ['pipe', 'w'], ['redirect', 1]], $pipes);
	if ($first === false) {
		return 'the first server cannot start its command';
	}
	$output = fgets($pipes[1]);
	$second = run($command);
	fclose($pipes[0]);
	$output .= stream_get_contents($pipes[1]);
	$servers = [['output' => $output, 'status' => proc_close($first)], $second, run($command)];

	$skips = ['output' => '', 'status' => 0];
	if ($servers === [['output' => "report\n", 'status' => 0], $skips, $skips]) {
		return null;
	}
	return 'one server should run the job, and two should skip it silently: ' . json_encode($servers);
}
