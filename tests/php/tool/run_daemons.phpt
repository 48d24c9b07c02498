--TEST--
redislock run: a detached daemon is no part of the job, and Ctrl-C at a terminal stops the calling script
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/scene.inc';

// The daemon starts its session when it has no parent any more, and the command works on.
const DAEMON = ' sh -c \'( (until [ -s command ]; do sleep 0.02; done; exec setsid sh worker) & );'
	. ' echo $$ >command; exec cat gate\'';

foreach (['', '--foreground'] as $mode) {
	foreach (['TERM', 'KILL', 'lost'] as $event) {
		$scene = new Scene(Scene::run("--ttl 4 --kill-after 0.1 $mode") . DAEMON);
		$scene->worker();
		$command = (int) file_get_contents("$scene->folder/command");
		$children = explode(' ', trim(file_get_contents("/proc/$scene->pid/task/$scene->pid/children")));
		if ($event === 'lost') {
			client()->forceRelease($scene->name);
		} else {
			signal_process($scene->pid, constant("SIG$event"));
		}
		$scene->status();
		wait_until(fn () => !array_filter($children, fn ($pid) => process_state((int) $pid)), 'the watchdog has ended');
		$seen = [process_state($command), $scene->works(), file_exists("$scene->folder/signalled")];
		same(['', true, false], $seen, "$mode $event: the command ends, and the daemon gets no signal");
	}
}

// An orphan in a session whose leader is a member.
$scene = new Scene(Scene::run() . ' sh -c "setsid --wait sh -c \'(sh worker &); : >orphaned; cat gate\'; true"');
$scene->worker();
wait_until(fn () => file_exists("$scene->folder/orphaned"), 'the worker has lost its parent');
signal_process($scene->pid, SIGKILL);
same('ended', $scene->outcome(), 'the whole session of a member belongs to the job');

foreach (['', '--foreground'] as $mode) {
	$scene = new Scene(Scene::run($mode) . ' setsid --fork --wait sh worker');
	await_sleep($scene->worker());
	$parent = (int) explode(' ', strrchr(file_get_contents("/proc/{$scene->worker()}/stat"), ')'))[2];
	signal_process($scene->pid, SIGTERM);
	$scene->awaitSignal();
	wait_until(fn () => process_state($parent) === '', 'SIGTERM has ended the parent');
	signal_process($scene->pid, SIGKILL);
	wait_until(fn () => !$scene->works(), "$mode: after SIGTERM and SIGKILL, the watchdog ends the orphan");
	same(137, $scene->status(), "$mode: run was still waiting for it");
}

$script = 'env --default-signal=INT bash -c \'"$@"; : >next\' bash ';
foreach (['flock' => 'flock file', 'run' => Scene::run()] as $name => $locker) {
	$scene = new Scene("$script $locker sh -c 'echo \$\$ >pid; exec cat gate'", terminal: true);
	await_sleep($scene->worker(), $scene->pid);
	fwrite($scene->pipes[0], "\x03");
	$seen = [$scene->status(), file_exists("$scene->folder/next"), is_free($scene->name)];
	same([130, false, true], $seen, "$name: Ctrl-C at a terminal");
	$scene = new Scene("$script $locker sh -c 'exit 130'");
	same([0, true], [$scene->status(), file_exists("$scene->folder/next")], "$name: status 130 without Ctrl-C");
}
done();
--EXPECT--
13 checks passed
