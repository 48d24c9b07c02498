<?php
declare(strict_types=1);

// The cuts with Laravel's queue on the connection that is cut. A worker that stays alive with a broken connection is
// never restarted. Laravel has such points of its own, so only those count that WithoutOverlapping does not have.

namespace RedisLock\Tests\Withdrawals;

use Closure;
use RedisLock\Pdo\Tests\Faults\Worker;

require_once __DIR__ . '/Bank.php';
require_once __DIR__ . '/expect.php';

/** A healthy worker may first meet the broken connection, the job that was cut, and the job that waits for it. */
const POLLS_UNTIL_STUCK = 6;

/** @param Closure(bool, string): void $report */
function queue_cuts(string $database, Closure $report): void
{
	$kind = $database === 'mariadb' ? 'mysql' : $database;
	$stock = new Bank('laravel', $kind, isStock: true, workers: 2, sharesConnection: true);
	$ours = new Bank('laravel', $kind, workers: 2, sharesConnection: true);
	$scenarios = [
		[cut_contended_job(...), ['limited' => 'a held lock behind other middleware', 'once' => 'a parked job']],
		[cut_holder(...), ['once' => 'a holder']],
		[cut_waking_holder(...), ['once' => 'a holder that wakes a job']],
	];
	foreach ($scenarios as [$trial, $forms]) {
		$control = cut_each_packet($stock, 'byHand', $trial);
		expect(in_array('exited', $control, true), 'a cut has ended a worker with WithoutOverlapping');
		foreach ($forms as $form => $name) {
			$outcomes = cut_each_packet($ours, $form, $trial);
			$faults = array_diff_key(preg_grep('/^stuck/', $outcomes), preg_grep('/^stuck/', $control))
				+ preg_grep('/^wrong/', $outcomes);
			$line = "laravel, $database, cuts of the queue, $name: " . count_outcomes($outcomes)
				. ' (WithoutOverlapping: ' . count_outcomes($control) . ')';
			foreach ($faults as $point => $outcome) {
				$line .= "\n  $point\n    $outcome";
			}
			$report($faults === [], $line);
		}
	}
}

/**
 * Cuts at each packet of the rest of a job, before and after the server has it.
 *
 * @param Closure(Bank, string, Worker, Closure): bool $trial stops the victim where the cuts begin, resumes it with its
 *     last argument, and returns whether the queue is as it should be without a cut
 * @return array<string, string> what became of the worker after each cut, or of the books if they are wrong
 */
function cut_each_packet(Bank $bank, string $form, Closure $trial): array
{
	$outcomes = [];
	$victim = null;
	for ($count = 0;; $count++) {
		$victim ??= $bank->startWorker($bank->cutter->socket);
		// The first job on a connection has more packets.
		expect(run_next_job($bank, $form, $victim) === 'continued', 'the worker is healthy before the cut');
		$packet = intdiv($count, 2);
		$arrives = $count % 2 === 1;
		$point = null;
		$note = static function () use ($bank, $packet, $arrives, &$point): void {
			$point = ($arrives ? 'the reply to ' : 'the request ') . $bank->cutter->describe($packet);
		};
		$resume = static function () use ($bank, $victim, $packet, $arrives, $note): void {
			$bank->cutter->plan($packet, $arrives, $note);
			$bank->step($victim);
			$bank->cutter->plan();
		};
		$isAsPlanned = $trial($bank, $form, $victim, $resume);
		$outcome = $victim->hasSaid('exited') ? 'exited' : run_next_job($bank, $form, $victim);
		if (str_starts_with($outcome, 'stuck')) {
			$victim = null;
		}
		if ($bank->workers[0]->hasSaid('stopped')) {
			$bank->step($bank->workers[0]);
		}
		$bank->drain([$bank->workers[0]]);
		$books = $bank->closeBooks();
		$isRight = $books['repeated'] + $books['missing'] + $books['wrongBalances'] === 0;
		if ($point === null) {
			expect($outcomes !== [], 'the connection was cut');
			expect($isAsPlanned && $isRight && $outcome === 'continued', 'the trial works without a cut');
			return $outcomes;
		}
		$outcomes[$point] = $isRight ? $outcome : 'wrong books: ' . json_encode($books);
	}
}

/** The victim's job finds its lock held for the second time, because a snoozed job has more queries then. */
function cut_contended_job(Bank $bank, string $form, Worker $victim, Closure $resume): bool
{
	$bank->dispatch([$holder] = $bank->open(1), $form);
	stop_at($bank, $bank->workers[0], 'committed', $holder);
	$number = add_waiting_job($bank, $form, $holder);
	$bank->redeliver("withdrawal:$number.");
	stop_at($bank, $victim, 'reserved');
	$resume();
	return delayed_jobs($bank) === 1;
}

/** The victim's job gets the lock, and no other job wants it. */
function cut_holder(Bank $bank, string $form, Worker $victim, Closure $resume): bool
{
	$bank->dispatch($bank->open(1), $form);
	stop_at($bank, $victim, 'reserved');
	$resume();
	return $bank->size() === 0;
}

/** The victim's job ends while another job waits in the queue. WithoutOverlapping leaves that job its delay. */
function cut_waking_holder(Bank $bank, string $form, Worker $victim, Closure $resume): bool
{
	$bank->dispatch([$holder] = $bank->open(1), $form);
	stop_at($bank, $victim, 'committed', $holder);
	add_waiting_job($bank, $form, $holder);
	$resume();
	return delayed_jobs($bank) === ($form === 'byHand' ? 1 : 0);
}

function delayed_jobs(Bank $bank): int
{
	return $bank->value('SELECT COUNT(*) FROM jobs WHERE available_at > ' . (time() + 60));
}

/** @return int the number of a new withdrawal that has found its lock held */
function add_waiting_job(Bank $bank, string $form, int $holder): int
{
	$bank->dispatch([$number] = $bank->open(1, sameAccountAs: $holder), $form);
	$bank->step($bank->workers[1]);
	expect(delayed_jobs($bank) === 1, 'a job has found its lock held');
	return $number;
}

function stop_at(Bank $bank, Worker $worker, string $stage, int $number = 0): void
{
	$bank->breakAt($stage, $number);
	$bank->step($worker);
	expect($worker->hasSaid('stopped'), "a worker is at \"$stage\": {$worker->output()}");
}

/** @return string "continued", "exited", or "stuck" with the output of the last poll */
function run_next_job(Bank $bank, string $form, Worker $worker): string
{
	$bank->dispatch([$number] = $bank->open(1), $form, 'free');
	for ($poll = 0; $poll < POLLS_UNTIL_STUCK; $poll++) {
		$bank->step($worker);
		if ($worker->hasSaid('exited')) {
			return 'exited';
		}
		if ($worker->hasSaid("ran $number")) {
			return 'continued';
		}
	}
	return 'stuck: ' . strtr(trim(str_replace("\nready\n", '', $worker->output())), "\n", ' ');
}

/** @param array<string, string> $outcomes */
function count_outcomes(array $outcomes): string
{
	$count = static fn (string $kind): string => count(preg_grep("/^$kind/", $outcomes)) . " $kind";
	return implode(', ', array_map($count, ['continued', 'exited', 'stuck', 'wrong books']));
}
