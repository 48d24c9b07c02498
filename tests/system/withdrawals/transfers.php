<?php

declare(strict_types=1);

// Transfers under a list of two locks. The workers run freely, and a lock of a killed or paused worker really expires.

namespace RedisLock\Tests\Withdrawals;

use Closure;
use Random\Engine\Mt19937;
use Random\Randomizer;

require_once __DIR__ . '/Wallets.php';
require_once __DIR__ . '/expect.php';

/** Each with the worker and the stage at which it hits. "half done" is between the two writes of the transaction. */
const TRANSFER_FAULTS = [
	['kill', 'current half done'], ['pause', 'current locked'], ['restart', 'current locked'],
	['kill', 'current committed'], ['pause', 'released locked'], ['outage', 'current half done'],
	['pause', 'current half done'], ['kill', 'released half done'], ['restart', 'current half done'],
];

/** @param Closure(bool, string): void $report */
function transfers(string $framework, string $database, Closure $report): void
{
	$kind = $database === 'mariadb' ? 'mysql' : $database;
	foreach (Wallets::QUEUES[$framework] as $queue) {
		// Symfony's run() uses up a retry on a busy lock or an outage, so the worker of the last release needs many.
		$settings = ['TEST_FAULTS' => '1', 'TEST_TRIES' => $framework === 'laravel' ? '5' : '30'];
		$wallets = new Wallets($framework, $kind, $queue, 3, $settings);
		transfer_under_faults($wallets);
		$books = $wallets->books();
		// Look at each failure, because a busy lock must cost a list no try. In Laravel, an outage costs any job one.
		$outage = $framework === 'laravel' ? '|^RedisLock.(Connection|Uncertain)Exception' : '';
		$allowed = "/^in the last release|StaleFence|is stale for|LostException$outage/";
		$needless = preg_grep($allowed, $wallets->lines('failed'), PREG_GREP_INVERT);
		$report(
			are_right($books) && $wallets->failedForGood() === 0 && $needless === [],
			"$framework, $database, transfers on the $queue queue: "
				. vsprintf('%d transfers, %d repeated, %d missing, %d wrong balances', $books)
				. ", {$wallets->failedForGood()} failed for good (" . count(TRANSFER_FAULTS) . ' faults; '
				. "{$wallets->said('attempt')} attempts, {$wallets->said('released')} ended by the last release, "
				. "{$wallets->said('failed')} failed, {$wallets->said('refused')} refused, $wallets->exits exits)"
				. implode('', preg_filter('/^/', "\n  ", $needless)),
		);
		unset($wallets);
	}
	$wallets = new Wallets($framework, $kind, Wallets::QUEUES[$framework][0], 1, ['TEST_TRIES' => '2']);
	$refusal = give_list_to_last_release($wallets);
	$report(are_right($wallets->books()), "$framework, $database: a list is kept, after it has failed $refusal");
}

function are_right(array $books): bool
{
	return $books['repeated'] + $books['missing'] + $books['wrongBalances'] === 0;
}

/** Three workers take a list. A fourth has the last release, and takes the same jobs with that release's means. */
function transfer_under_faults(Wallets $wallets): void
{
	// Send before the workers begin, or they would race to create Messenger's table.
	$wallets->send([[1, 2], [2, 1]]);
	$wallets->begin();
	$wallets->replace(3, Wallets::released('nested'));
	$random = new Randomizer(new Mt19937(1));
	foreach (TRANSFER_FAULTS as $round => [$fault, $stage]) {
		$wallets->breakAt($stage, ++$round);
		$send = static function () use ($wallets, $random, $round): int {
			[$one, $other, $third] = $random->shuffleArray(range(1, Wallets::COUNT));
			$pairs = [[$one, $other], [$other, $one], [$third, $one], [$other, $third], [$one, $third]];
			return $wallets->send($pairs, $round);
		};
		// Any worker may get a job, so send more until the right one has stopped.
		do {
			$last = $send();
			$stopped = $wallets->superviseUntil(
				"a worker is at \"$stage\"",
				static fn () => $wallets->findStopped() ?? $wallets->auditRows($last) > 0,
			);
		} while ($stopped === true);
		$wallets->send(array_map(static fn (int $id) => [null, $id], range(1, Wallets::COUNT)));
		hit($wallets, $fault, $stage, ...$stopped);
	}
	$wallets->superviseUntil('the queue is empty', static fn () => $wallets->size() === 0);
	expect($wallets->said('released') > 0 && $wallets->said('current') > 0, 'both releases have made transfers');
	expect($wallets->said('refused') > 0, 'a worker that was overtaken has been refused');
}

/** The worker at this index is at a breakpoint of the transfer with this number. */
function hit(Wallets $wallets, string $fault, string $stage, int $index, int $number): void
{
	$victim = $wallets->workers[$index];
	if ($fault === 'kill') {
		$wallets->replace($index);
		$wallets->redeliver("transfer:$number.");
		return;
	}
	[$from, $to] = $wallets->transfers[$number];
	if ($fault === 'outage') {
		$wallets->restartRedis(static function () use ($wallets, $victim, $from, $to): void {
			$wallets->tell($victim, 'go');
			$wallets->send([[$to, $from], [$from, $to]]);
			// Outlast the TTL.
			sleep(3);
		});
		return;
	}
	if ($fault === 'pause') {
		$victim->signal(SIGSTOP);
	} else {
		$wallets->restartRedis(static fn () => null);
	}
	// The rival only needs the later lock of the list, whose loss must be enough.
	$rival = $wallets->send([[null, max($from, $to)]]);
	$isInTransaction = str_ends_with($stage, 'half done');
	$wallets->superviseUntil(
		'a rival has come',
		static fn () => $wallets->auditRows($rival) > 0 || ($isInTransaction && $wallets->database->isBlocked()),
	);
	$wallets->tell($victim, 'go');
	$victim->signal(SIGCONT);
}

/**
 * A worker of the last release runs an application that has a list already. The first job meets a current worker on
 * its next try. The second one uses up its tries, and is retried from the store of failed jobs.
 *
 * @return string how the last release has refused the list
 */
function give_list_to_last_release(Wallets $wallets): string
{
	$released = $wallets->startWorker(environment: Wallets::released('list'));
	$wallets->send([[1, 2]]);
	$wallets->until('the last release has tried the job', static function () use ($wallets, $released): bool {
		$wallets->step($released);
		return $released->hasSaid('attempt');
	});
	expect(!$released->hasSaid('started 1') && $wallets->size() > 0, 'the job has not started, and is in its queue');
	$wallets->drain();
	expect($wallets->auditRows() === 1, 'a current worker has made the transfer');

	$wallets->send([[2, 1]]);
	$wallets->drain([$released]);
	expect($wallets->said('started 2') === 0 && $wallets->failedForGood() === 1, 'the job is among the failed jobs');
	$wallets->retryFailed();
	$wallets->until('the job has left the failed jobs', static fn () => $wallets->failedForGood() === 0);
	$wallets->drain([$wallets->workers[0]]);
	return $wallets->lines('failed')[0];
}
