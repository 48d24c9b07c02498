--TEST--
redislock run waits for the whole job if its exit would end the container or the service
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
exec('unshare --map-root-user --pid --fork --mount-proc true 2>&1', $output, $status);
if ($status !== 0) {
	die('skip no network namespace can be made here');
}
--FILE--
<?php
require __DIR__ . '/scene.inc';

const CONTAINER = 'unshare --map-root-user --pid --fork --kill-child --mount-proc setsid ';
const INIT = 'sh -c \'"$@"; exit $?\' init ';
const JOB = ' sh -c "sh worker & exit 0"';

$script = fn (string $line): string => 'sh -c ' . escapeshellarg("$line; exit \$?");
$lines = [
	'below an init process' => CONTAINER . INIT . Scene::run() . JOB,
	'below a wrapper' => CONTAINER . INIT . 'timeout 600 ' . Scene::run() . JOB,
	'as a service' => 'sh -c \'SYSTEMD_EXEC_PID=$$ exec "$@"\' systemd ' . Scene::run() . JOB,
	'with --at-least in a script' => CONTAINER . INIT . $script(Scene::run('--at-least 600') . JOB),
];
$scenes = array_map(fn (string $line) => new Scene($line), $lines);
$goesOn = new Scene(CONTAINER . INIT . $script(Scene::run() . JOB . '; echo next step; read line <gate'));

foreach ($scenes as $what => $scene) {
	$waits = fn (): bool => str_contains($scene->log(), 'redislock waits for the processes');
	wait_until(fn () => $waits() || process_state($scene->pid) === '', "$what: it waits or ends");
	check($waits() && !is_free($scene->name), "$what: it waits with the lock, and says so", log: $scene->log());
	$scene->worker();
	$scene->finish();
	same(0, $scene->status(), "$what: the status");
	$state = client()->inspect($scene->name, details: true);
	$hasMinHold = str_contains($what, '--at-least');
	same([$hasMinHold, $hasMinHold], [$state['held'], $state['minHold']], "$what: the lock after the job");
}

wait_until(fn () => $goesOn->log() !== '', 'the script goes on');
same(["next step\n", false], [$goesOn->log(), is_free($goesOn->name)], 'a script in a container starts a server');
done();
--EXPECTF--
%d checks passed
