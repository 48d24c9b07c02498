--TEST--
redislock run beside flock: a job under su and sudo, and one that we may not signal
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
$users = 'su nobody -s /bin/sh -c true && sudo -n -u nobody true && setpriv --bounding-set -kill true';
if (posix_geteuid() !== 0 || exec("($users) </dev/null >/dev/null 2>&1 && echo works") !== 'works') {
	die('skip needs root, su and sudo');
}
--FILE--
<?php
require __DIR__ . '/scenes.inc';

const SHAPES = [
	// After a signal su kills its own child, but not the worker.
	'su' => 'su nobody -s /bin/sh -c "sh worker; true"',
	'sudo' => 'sudo -u nobody sh worker',
];

foreach (SHAPES as $shape => $command) {
	compare_with_flock($shape, $command);
}
compare_ctrl_c('su', SHAPES['su']);
compare_ctrl_c('sudo', 'sh -c "sudo -u nobody sh worker; true"');

// Without CAP_KILL, root is to the job what a user is to the job of sudo.
$limited = OPEN_FOLDER . 'setpriv --bounding-set -kill --inh-caps -kill ';
$hidden = ['open_basedir' => dirname(tool_program(), 2) . ':' . tool_classes()];
$other = 'setpriv --reuid nobody sh worker';
$cases = ['the command' => [$other, []], 'a child' => ["sh -c '$other; true'", []], 'no /proc' => [$other, $hidden]];
foreach ($cases as $case => [$command, $settings]) {
	$scene = new Scene($limited . Scene::run('--ttl 4 --kill-after 0.1', $settings) . " $command");
	$refusal = "no permission to signal process {$scene->worker()}, so it may keep running";
	signal_process($scene->pid, SIGTERM);
	wait_until(fn () => str_contains($scene->log(), $refusal), "$case: it cannot pass SIGTERM on");
	client()->forceRelease($scene->name);
	wait_until(fn () => str_contains($scene->log(), 'was still running'), "$case: it has tried SIGKILL");
	$log = $scene->log();
	same([3, 0, true], [substr_count($log, $refusal), substr_count($log, 'SIG'), $scene->works()], "$case: $log");
	$scene->finish();
	same(79, $scene->status(), "$case: the status");
}
done();
--EXPECT--
36 checks passed
