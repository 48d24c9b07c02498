<?php
/* The table that compares `redislock run` with flock(1): each shape of a job meets each event. */
declare(strict_types=1);

require_once __DIR__ . '/scene.inc';

// The worker may be another user's.
const OPEN_FOLDER = 'sh -c \'chmod a+rwX . worker gate && exec "$@"\' sh ';
// What becomes of the worker under redislock. Under flock it also stays locked or ends.
const EVENTS = [
	'normal end' => 'locked',
	'TERM' => 'locked',
	'group TERM' => 'locked',
	'KILL' => 'ended',
	'group KILL' => 'ended',
	'lost' => 'ended',
];

function flock_is_free(Scene $scene): bool
{
	return flock(fopen("$scene->folder/file", 'ce'), LOCK_EX | LOCK_NB);
}

/** @return array<string, Scene> by event */
function play(string $line, bool $isOurs, bool $returns): array
{
	$scenes = array_map(fn () => new Scene(OPEN_FOLDER . $line), EVENTS);
	foreach ($scenes as $event => $scene) {
		await_sleep($scene->worker());
		$holder = $scene->pid;
		if ($returns) {
			same(0, $scene->status(), "$line: the caller goes on when the command ends");
			$holder = $isOurs ? client()->inspect($scene->name, details: true)['details']['pid'] ?? null : null;
		}
		match ($event) {
			'normal end' => null,
			'TERM', 'KILL' => $holder === null || signal_process($holder, constant("SIG$event")),
			'group TERM', 'group KILL' => signal_process(-$scene->pid, constant('SIG' . substr($event, 6))),
			'lost' => client()->forceRelease($scene->name),
		};
	}
	return $scenes;
}

function compare_with_flock(string $shape, string $command): void
{
	$returns = str_contains($command, '&');
	foreach (play("flock -n file $command", false, $returns) as $event => $scene) {
		if (str_contains($event, 'KILL') || str_contains($event, 'TERM')) {
			$scene->status();
		}
		check(!flock_is_free($scene) || wait_until(fn () => !$scene->works(), 'it dies'), "flock, $shape, $event");
	}
	$tables = [];
	// A call of `run` gets a quarter of the lease. After a longer pause of Redis, no background process takes over.
	foreach (['', '--foreground'] as $mode) {
		$tables[$mode] = play(Scene::run("--ttl 8 --kill-after 0.1 $mode") . " $command", true, $returns);
	}
	foreach ($tables as $scenes) {
		$scenes['TERM']->awaitSignal();
		$scenes['group TERM']->awaitSignal();
	}
	// All at once, because each waits for a renewal.
	$left = $outcomes = [];
	wait_until(function () use ($tables, &$left, &$outcomes) {
		foreach ($tables as $mode => $scenes) {
			foreach ($scenes as $event => $scene) {
				$before = $left[$mode][$event] ?? PHP_INT_MAX;
				$now = $left[$mode][$event] = redis()->must('PTTL', lock_key($scene->name));
				$outcomes[$mode][$event] ??= match (true) {
					!$scene->works() => 'ended',
					// It finds out with its next renewal.
					$event === 'lost' => null,
					$now < 0 => 'overlap',
					default => $now > $before ? 'locked' : null,
				};
			}
		}
		return !in_array(null, [...array_values($outcomes['']), ...array_values($outcomes['--foreground'])], true);
	}, "$shape: every scene has an outcome", every: 0.05);
	foreach ($tables as $mode => $scenes) {
		same(EVENTS, $outcomes[$mode], "$shape $mode");
		same($returns ? 0 : 79, $scenes['lost']->status(), "$shape $mode: the status after a loss");
		foreach (array_keys(EVENTS, 'locked') as $event) {
			$scenes[$event]->finish();
			wait_until_free($scenes[$event]->name);
		}
	}
}

/** Ctrl-C sends SIGINT to the process group of the script. */
function compare_ctrl_c(string $shape, string $command): void
{
	$script = OPEN_FOLDER . 'env --default-signal=INT bash -c \'"$@"; : >next\' bash';
	$lockers = ['flock' => 'flock -n file', 'run' => Scene::run(), 'run --foreground' => Scene::run('--foreground')];
	$scenes = array_map(fn (string $locker) => new Scene("$script $locker $command"), $lockers);
	foreach ($scenes as $scene) {
		await_sleep($scene->worker(), $scene->pid);
		signal_process(-$scene->pid, SIGINT);
	}
	foreach ($scenes as $locker => $scene) {
		if ($locker !== 'flock') {
			$scene->awaitSignal();
			same([true, false], [$scene->works(), is_free($scene->name)], "$locker, $shape: locked after Ctrl-C");
		}
		$scene->finish();
		$seen = [$scene->status(), file_exists("$scene->folder/next"), is_free($scene->name)];
		same([130, false, true], $seen, "$locker, $shape: Ctrl-C stops the script, and the lock is free");
	}
}
