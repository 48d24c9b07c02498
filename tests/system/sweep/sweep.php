<?php

/*
 * sweep.php FIRST LAST: interrupts the programs with these seeds at each check, and ends at the first fault.
 *
 * Every value of a program is made on the heap and dies with it. So one reference too few is a write to a freed block,
 * and one too many is a leak.
 */

declare(strict_types=1);

namespace Sweep;

require __DIR__ . '/generator.php';
require __DIR__ . '/support.php';

const ERROR_LEVEL = E_ERROR | E_PARSE | E_COMPILE_ERROR | E_USER_NOTICE;
const INPUTS = 4;
// Classes are never freed, so a process takes only so many programs.
const BATCH = 50;
const HANG_SECONDS = 30;

// A child reports by the signal that ends it, as it does in a crash. That also skips PHP's shutdown.
const FINISHED = SIGTERM, LEAK = SIGUSR2, UNFINISHED = SIGHUP, SILENCED = SIGVTALRM;
const FAULTS = [
	LEAK => 'a leak',
	UNFINISHED => 'a finally block, destructor or hook was skipped or cut short',
	SILENCED => 'error_reporting() was not restored',
	SIGUSR1 => 'the program runs on with a pending exception',
	SIGALRM => 'a hang',
	SIGABRT => 'a write to freed memory, or a double free',
	SIGSEGV => 'a crash',
	SIGBUS => 'a crash',
];

function end_child(int $signal): void
{
	// An inherited setting, as under nohup, could ignore it.
	pcntl_signal($signal, SIG_DFL);
	posix_kill(posix_getpid(), $signal);
}

/** Returns the check at which the job was interrupted, or 0. With the $check 0, it is not interrupted. */
function trial(\Closure $job, int $check): int
{
	pcntl_alarm(HANG_SECONDS);
	// PHP's caches grow in the first runs. A leak grows in each.
	for ($run = 0; $run < 3; $run++) {
		$before = sweep_live_blocks();
		$thrownAt = sweep_run($job, $check);
		while (gc_collect_cycles() > 0) {
			// A destructor can leave more garbage.
		}
		if (Stop::$open !== 0) {
			end_child(UNFINISHED);
		}
		if (error_reporting() !== ERROR_LEVEL) {
			end_child(SILENCED);
		}
		if (sweep_live_blocks() <= $before) {
			return $thrownAt;
		}
	}
	end_child(LEAK);
}

function sweep(\Closure $program): void
{
	$jobs = array_map($program, range(0, INPUTS - 1));
	// The control: PHP has faults of its own.
	foreach ($jobs as $job) {
		trial($job, 0);
	}
	foreach ($jobs as $job) {
		$check = 0;
		do {
			$check = trial($job, $check + 1);
		} while ($check !== 0);
	}
}

function sweep_in_fiber(\Closure $program): void
{
	$fiber = new \Fiber(sweep(...));
	$fiber->start($program);
	while (!$fiber->isTerminated()) {
		// The array outlives a trial, but so does the last one.
		$fiber->resume([$fiber]);
	}
}

/** OPcache optimizes only code that comes from a file. */
function load(int $seed): \Closure
{
	$file = getcwd() . "/$seed.php";
	file_put_contents($file, generate($seed));
	$program = require $file;
	if (ini_get('opcache.enable_cli') && !opcache_is_script_cached($file)) {
		throw new \LogicException("OPcache has not taken program $seed");
	}
	unlink($file);
	return $program;
}

/** Returns the signal that has ended the child, or 0. */
function sweep_in_child(int $first, int $last): int
{
	if (pcntl_fork() === 0) {
		// After a fatal error, PHP's shutdown would crash in our allocator, and pass for a fault of PHP.
		register_shutdown_function(end_child(...), SIGQUIT);
		foreach (range($first, $last) as $seed) {
			sweep_begin($seed);
			if (runs_in_fiber($seed)) {
				sweep_in_fiber(load($seed));
			} else {
				sweep(load($seed));
			}
		}
		end_child(FINISHED);
	}
	pcntl_wait($status);
	return pcntl_wifsignaled($status) ? pcntl_wtermsig($status) : 0;
}

error_reporting(ERROR_LEVEL);
[, $first, $last] = array_map(intval(...), $argv);
$mode = 'PHP ' . PHP_VERSION . (ini_get('opcache.enable_cli') ? ' with' : ' without') . ' OPcache';
$skipped = 0;
for ($seed = $first; $seed <= $last; $seed++) {
	$signal = sweep_in_child($seed, min($seed + BATCH - 1, $last));
	['seed' => $seed, 'throws' => $throws, 'check' => $check, 'opcode' => $opcode, 'line' => $line] = sweep_progress();
	if ($signal === FINISHED) {
		continue;
	}
	if ($check === 0 && isset(FAULTS[$signal])) {
		echo "$mode: program $seed is skipped, because PHP itself fails without an interrupt: ", FAULTS[$signal], "\n";
		$skipped++;
		continue;
	}
	echo "FAULT: $mode, program $seed, check $check, at $opcode in line $line: ", FAULTS[$signal] ?? 'an error', "\n";
	exit(1);
}
echo "$mode: programs $first to $last, $throws interruptions, $skipped programs skipped\n";
// More than 1% would be a mistake in the generator or in the checks.
exit($throws > 0 && $skipped <= ($last - $first + 1) / 100 ? 0 : 1);
