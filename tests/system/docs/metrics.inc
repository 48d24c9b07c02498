<?php
/* Shows the file that examples/write-metrics.php has written, and tries harmful names and workers that fork. */
declare(strict_types=1);

foreach (['a/../b', "a\nb"] as $worker) {
	throws(InvalidArgumentException::class, fn () => write_metrics('.', $worker), 'the name ' . json_encode($worker));
}
readfile('redislock-mails-1.prom');

require __DIR__ . '/../../php/include/process.inc';

// Each program takes six locks. Only the shutdown function can report the last one.
$programs = [
	'pool' => <<<'PHP'
		foreach ([1, 2] as $round) {
			foreach ([1, 2, 3] as $child) {
				if (pcntl_fork() === 0) {
					exit($work("job:$child"));
				}
			}
			while (pcntl_wait($status) > 0);
			write_metrics($folder, 'pool');
		}
		PHP,
	'daemon' => <<<'PHP'
		$work('job');
		if (pcntl_fork() !== 0) {
			exit;
		}
		foreach (range(2, 6) as $job) {
			write_metrics($folder, 'daemon');
			$work('job');
		}
		PHP,
];
foreach ($programs as $name => $program) {
	$example = strtr(BLOCK, ['declare(strict_types=1);' => '', 'mails-1' => $name]);
	$work = '$work = fn (string $name) => (new RedisLock($name))->synchronized(fn () => 0);';
	$settings = ['redislock.servers' => ini_get('redislock.servers'), 'redislock.timeout' => '30'];
	same(['output' => '', 'status' => 0], run_php("$example $work $program", $settings), "the $name runs");
	preg_match('/^redislock_acquired_total\S* (\S+)$/m', file_get_contents("redislock-$name.prom"), $acquired);
	same('6', $acquired[1], "each lock of the $name is counted once");
}
