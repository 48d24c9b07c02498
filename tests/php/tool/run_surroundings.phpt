--TEST--
redislock run: daemons, terminals, pipelines, inherited signal states, and no /proc
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/scene.inc';

const SHELL = ' sh -c "sh worker; true"';

$scene = new Scene(Scene::run() . ' sh -c "setsid sh worker &"');
same(0, $scene->status(), 'a command that starts a daemon');
wait_until_free($scene->name, seconds: 20.0);
check($scene->works(), 'the daemon neither keeps the lock nor ends');

$scene = new Scene(Scene::run('--at-least 600') . ' sh -c "sh worker & exit 0"');
// One that opens its gate after finish() would wait there for ever.
$scene->worker();
$scene->finish();
$scene->status();
wait_until(fn () => client()->inspect($scene->name, details: true)['minHold'], '--at-least outlasts a child');

// The background process must not keep the output open.
$pipeline = Scene::run() . ' sh -c "sh worker >/dev/null 2>&1 & echo out" 2>&1 | cat';
$scene = new Scene('sh -c ' . escapeshellarg($pipeline));
same([0, "out\n", false], [$scene->status(), $scene->log(), is_free($scene->name)], 'a reader of the output goes on');
$scene->worker();
$scene->finish();
wait_until_free($scene->name, seconds: 20.0);

// Signals that our parent ignores or blocks.
$scene = new Scene('env --ignore-signal=CHLD ' . Scene::run() . ' sh -c "exit 3"');
same([3, true], [$scene->status(), is_free($scene->name)], 'SIGCHLD is ignored');
$scene = new Scene('env --block-signal ' . Scene::run() . ' sh worker');
await_sleep($scene->worker());
signal_process($scene->pid, SIGTERM);
$scene->awaitSignal();
$scene->finish();
same(0, $scene->status(), 'all signals are blocked');

// The rest of a pipeline shares our group, and is no part of the job.
$pipeline = Scene::run('--foreground --ttl 3 --kill-after 0.1') . SHELL . ' | { cat; echo reader ends; }';
$scene = new Scene('sh -c ' . escapeshellarg($pipeline));
$scene->worker();
client()->forceRelease($scene->name);
same([0, false], [$scene->status(), $scene->works()], 'a lost lock in a pipeline');
check(str_ends_with($scene->log(), "reader ends\n"), 'the reader got no signal', log: $scene->log());

// At a terminal.
$scene = new Scene(Scene::run('--ttl 4') . ' sh -c \'read a; echo $a >typed; sh worker; true\'', terminal: true);
fwrite($scene->pipes[0], "text\n");
await_sleep($scene->worker());
same("text\n", file_get_contents("$scene->folder/typed"), 'the command reads the terminal');
fwrite($scene->pipes[0], "\x03");
$scene->awaitSignal();
same('locked', $scene->outcome(), 'after Ctrl-C the lock lasts as long as the worker');
$scene->finish();
same([130, true], [$scene->status(), is_free($scene->name)], 'and no longer');

$script = Scene::run() . SHELL . '; : >stopped; read a; fg';
$scene = new Scene('sh -mc ' . escapeshellarg($script), terminal: true);
$worker = $scene->worker();
fwrite($scene->pipes[0], "\x1a");
wait_until(fn () => file_exists("$scene->folder/stopped") && process_state($worker) === 'T', 'Ctrl-Z stops all');
fwrite($scene->pipes[0], "\n");
wait_until(fn () => process_state($worker) !== 'T', 'fg continues the worker');
$scene->finish();
same([0, true], [$scene->status(), is_free($scene->name)], 'the job ends as usual');

// With another stdin the job is in the background of the terminal, which stops it when it asks for a password.
$script = 'exec ' . Scene::run() . ' sh -c \'echo $$ >pid; read a </dev/tty\' </dev/null';
$scene = new Scene('sh -c ' . escapeshellarg($script), terminal: true);
wait_until(fn () => process_state($scene->worker()) === 'T', 'the terminal stops the job');
fwrite($scene->pipes[0], "\x03");
wait_until(fn () => !$scene->works(), 'Ctrl-C ends a stopped job');
same([130, true], [$scene->status(), is_free($scene->name)], 'and frees the lock');

// open_basedir hides /proc, and the program.
$hidden = ['open_basedir' => dirname(tool_program(), 2) . ':' . tool_classes()];
// With a shorter lease, a pause of Redis would cause a warning.
$scene = new Scene(Scene::run('--ttl 8', $hidden) . SHELL);
await_sleep($scene->worker());
signal_process($scene->pid, SIGTERM);
$scene->awaitSignal();
same('locked', $scene->outcome(), 'without /proc, the lock lasts as long as the process group');
signal_process($scene->pid, SIGKILL);
same('ended', $scene->outcome(), 'and the watchdog kills it');
check(!str_contains($scene->log(), 'redislock:'), 'without a warning', log: $scene->log());
done();
--EXPECT--
15 checks passed
