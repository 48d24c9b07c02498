<?php
declare(strict_types=1);

// What happens to the withdrawals. Each function throws if a fault has not arrived, and leaves the verdict on the books
// to its caller. States and counts trigger the faults, so a slow machine meets the same ones as a fast one.

namespace RedisLock\Tests\Withdrawals;

use RedisLock\Pdo\Tests\Faults\Worker;

require_once __DIR__ . '/Bank.php';
require_once __DIR__ . '/expect.php';

/** Each with the stage at which it hits. "read" and "written" are inside the transaction. */
const FAULTS = [
	['kill', 'committed'], ['pause', 'locked'], ['lose', 'locked'], ['double', 'locked'], ['kill', 'written'],
	['pause', 'read'], ['lose', 'read'], ['kill anywhere', 'locked'], ['pause', 'committed'], ['lose', 'written'],
];

/** Four workers make the withdrawals in rounds of up to ten, with one fault in each round. */
function storm(Bank $bank, string $form, int $withdrawals): string
{
	$rounds = max(count(FAULTS), intdiv($withdrawals, 10));
	$counts = [];
	for ($round = 0; $round < $rounds; $round++) {
		[$fault, $stage] = FAULTS[$round % count(FAULTS)];
		$numbers = $bank->open(intdiv($withdrawals + $round, $rounds) - 1);
		$bank->breakAt($stage, $number = $numbers[0]);
		$bank->dispatch($numbers, $form);
		$victim = $bank->workUntil("a worker is at \"$stage\"", static fn () =>
			current(array_filter($bank->workers, static fn (Worker $worker) => $worker->hasSaid('stopped'))));
		$rivals = $bank->open(1, sameAccountAs: $number);
		if ($fault === 'pause' || $fault === 'lose') {
			overtake($bank, $form, $victim, $stage, $number, $rivals[0], pauses: $fault === 'pause');
		} elseif ($fault === 'double') {
			$bank->dispatch([$number, ...$rivals], $form);
			$bank->tell($victim, 'go');
		} else {
			if ($fault === 'kill anywhere') {
				// Somewhere between the start of the transaction and the acknowledgement.
				$bank->tell($victim, 'go');
				usleep(random_int(0, 6000));
			}
			$bank->kill($victim);
			$bank->loseLocks();
			$bank->dispatch($rivals, $form);
		}
		$bank->drain();
		if ($fault === 'double' || $stage === 'committed') {
			expect($bank->said("ran $number") + $bank->said("skipped $number") >= 2, "$fault: the job has come twice");
		}
		$counts[$kind = strtok($fault, ' ')] = ($counts[$kind] ?? 0) + 1;
	}
	return vsprintf('%d kills, %d pauses, %d lost locks, %d double dispatches', $counts)
		. "; {$bank->said('attempt')} attempts, {$bank->said('refused')} refused, {$bank->said('skipped')} skipped";
}

/** The victim loses its lock, and goes on after a successor has finished or waits for it. A pause also ends its turn. */
function overtake(Bank $bank, string $form, Worker $victim, string $stage, int $number, int $rival, bool $pauses): void
{
	$awaited = $pauses ? $number : $rival;
	$ends = static fn (): int => $bank->said("ran $awaited") + $bank->said("skipped $awaited");
	[$before, $isBlocked] = [$ends(), $bank->watchForBlocking()];
	$inTransaction = $stage === 'read' || $stage === 'written';
	if ($pauses) {
		$victim->signal(SIGSTOP);
		$bank->redeliver("withdrawal:$number.");
	}
	$bank->loseLocks();
	$bank->dispatch([$rival], $form);
	$bank->workUntil('a successor has come', static fn () => $ends() > $before || ($inTransaction && $isBlocked()));
	$victim->signal(SIGCONT);
	$bank->tell($victim, 'go');
	$bank->until('the victim has ended its attempt', static fn () => $victim->hasSaid('ready'));
	if ($stage === 'locked' && $form !== 'stock') {
		$said = $victim->output();
		expect(preg_match('/^(failed|skipped) /m', $said) === 1, "an overtaken job commits nothing: $said");
	}
}

/** Cuts the connection at each packet of a job, before and after the server has it. */
function cuts(Bank $bank, string $form, bool $retriesItself): string
{
	$victim = $bank->startWorker($bank->cutter->socket);
	$cuts = [];
	// Each packet has two trials. They end with a job that has had fewer packets.
	for ($trial = 0, $isWhole = false; !$isWhole;) {
		[$packet, $arrives] = [intdiv($trial, 2), $trial % 2];
		// The next job of that worker must succeed, too. It leaves an open connection, so the packets are the same.
		$bank->dispatch($bank->open(1), $form);
		$bank->drain([$victim]);
		$bank->dispatch([$number] = $bank->open(1), $form);
		$note = static function (string $bytes) use ($bank, $number, $packet, &$cuts): void {
			$cuts[$packet][] = [stripos($bytes, 'COMMIT') !== false, $bank->auditRows($number)];
		};
		$bank->cutter->plan($packet, (bool) $arrives, $note);
		$bank->step($victim);
		$bank->cutter->plan();
		// An attempt can also end early because Redis was slow. That trial is repeated.
		$trial += (int) isset($cuts[$packet][$arrives]);
		$isWhole = !isset($cuts[$packet][$arrives]) && $victim->hasSaid("ran $number");
		$bank->drain([$retriesItself ? $victim : $bank->workers[0]]);
	}
	expect(in_array([[true, 0], [true, 1]], $cuts, true), 'the COMMIT was cut before and after it took effect');
	expect($bank->said('failed') > 0, 'a cut has failed an attempt');
	return count($cuts) . " packets, {$bank->said('failed')} failed attempts, {$bank->said('skipped')} skipped";
}

/** One id under two locks: the second worker arrives while the first is in its callback, which commits or throws. */
function overlaps(Bank $bank, string $form): string
{
	$first = $bank->workers[0];
	foreach ([['read', 'go'], ['read', 'throw'], ['written', 'go'], ['written', 'throw']] as [$stage, $end]) {
		$bank->breakAt($stage, $number = $bank->open(1)[0]);
		$bank->dispatch([$number], $form, 'one');
		$bank->until('the first worker is in its callback', static function () use ($bank, $first): bool {
			$bank->redeliver();
			$bank->step($first);
			return $first->hasSaid('stopped');
		});
		$isBlocked = $bank->watchForBlocking();
		$bank->dispatch([$number], $form, 'another');
		$bank->workUntil('a second worker has come', static fn () => $isBlocked() || $bank->auditRows($number) > 0);
		$bank->tell($first, $end);
		$bank->drain();
		$isOnce = $bank->said("ran $number") === 1 && $bank->said("skipped $number") > 0;
		expect($form !== 'once' || $isOnce, "$stage, $end: one call returns true, and the other false");
	}
	return "{$bank->said('skipped')} skipped";
}

/** How many statements once() adds to a fenced transaction, counted on their way to the server. */
function extra_statements(Bank $bank): int
{
	$worker = $bank->startWorker($bank->cutter->socket);
	// The first of each form also connects, and fills caches.
	foreach (['once', 'transaction', 'once', 'transaction'] as $form) {
		do {
			$bank->dispatch($bank->open(1), $form);
			$bank->cutter->plan();
			$attempts = $bank->said('attempt');
			$bank->drain([$worker]);
		} while ($bank->said('attempt') > $attempts + 1);
		$bank->cutter->flush();
		$sent[$form] = $bank->cutter->statements();
	}
	expect($sent['transaction'] >= 5, 'the statements were counted');
	return $sent['once'] - $sent['transaction'];
}
