<?php

// For ./run, which has checked the arguments: PAYMENTS FRAMEWORKS PARTS. The lists have spaces.

declare(strict_types=1);

namespace RedisLock\Tests\Payments;

use Closure;

// Either framework's autoloader has redislock/pdo.
require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';
require __DIR__ . '/../../../integrations/pdo/tests/Faults/load.php';
require_once __DIR__ . '/../../php/include/sentinel.inc';
require __DIR__ . '/payment.php';
require __DIR__ . '/Shop.php';

function outlast(float $seconds): void
{
	usleep((int) (($seconds + 0.3) * 1e6));
}

/**
 * Each fault begins while jobs wait for the gateway, and lets it answer at some point.
 *
 * @return list<Closure(int): mixed> they get the process ID of a worker that waits for the gateway
 */
function faults(Shop $shop, bool $hasRivals, int $payments): array
{
	// That leaves some orders for the last fault.
	$answer = static fn () => $shop->allow(intdiv($payments, $hasRivals ? 24 : 13));
	$master = $shop->redis->master();
	$empty = static function () use ($master): void {
		$master->kill();
		@unlink("$master->dir/dump.rdb");
	};
	$restarts = [
		// The next renewal notices the loss.
		static fn () => [$empty(), $master->boot(), outlast(TTL / 2), $answer()],
		// The jobs end before they notice it.
		static fn () => [$answer(), $empty(), $master->boot()],
		// They notice it, and end while Redis is still down.
		static fn () => [$empty(), outlast(TTL), $answer(), outlast(TTL), $master->boot()],
		// Redis returns with the locks of earlier jobs.
		static function () use ($shop, $master, $answer): void {
			// SAVE fails while the master still writes a snapshot for its replica.
			wait_until(static fn (): bool => $master->connect()->command('SAVE') === 'OK', 'a snapshot is saved');
			$answer();
			$shop->waitingWorker();
			$master->restart();
			outlast(TTL / 2);
			$answer();
		},
	];
	$pause = static fn (Closure $meanwhile) => static function (int $pid) use ($answer, $meanwhile): void {
		posix_kill($pid, SIGSTOP);
		$answer();
		outlast(TTL);
		$meanwhile();
		posix_kill($pid, SIGCONT);
	};
	$ofWorkers = [
		$pause(static fn () => outlast(1.0)),
		// Redis forgets the successor.
		$pause(static fn () => [outlast(1.0), $empty(), $master->boot()]),
		// It cannot be asked about the successor.
		static fn (int $pid) => [$pause(static fn () => [outlast(1.0), $empty()])($pid), outlast(TTL), $master->boot()],
		static fn (int $pid) => [posix_kill($pid, SIGKILL), $answer()],
	];
	$failover = static function () use ($shop, $master, $answer): void {
		$shop->redis->settle();
		$master->kill();
		outlast(TTL);
		$answer();
		outlast(TTL);
		$shop->redis->waitReplaced($master);
	};
	$round = [...$restarts, ...$hasRivals ? $ofWorkers : []];
	return [...$round, ...$round, $failover];
}

/** @return array<string, int> */
function books(Shop $shop, int $payments): array
{
	$charges = $shop->lines('charges');
	$inOrder = 'OVER (PARTITION BY customer ORDER BY position)';
	return [
		'recorded' => $recorded = $shop->value('SELECT COUNT(DISTINCT id) FROM payments'),
		'not recorded' => $payments - $recorded,
		'recorded twice' => $shop->recorded() - $recorded,
		'charged twice' => count($charges) - count(array_unique($charges)),
		'stale commits' => $shop->value("SELECT COUNT(*) FROM (SELECT fence < LAG(fence) $inOrder "
			. "OR total <> ROW_NUMBER() $inOrder AS is_stale FROM payments) AS commits WHERE is_stale"),
		'lost updates' => $shop->recorded() - $shop->value('SELECT SUM(total) FROM customers'),
		'acquired again' => count(preg_grep('/acquired it again/', $shop->lines('log'))),
		'aborted' => count(preg_grep('/Lost|StaleFence/', $shop->lines('failures'))),
	];
}

function play(string $framework, bool $hasRivals, int $payments): bool
{
	$shop = new Shop($framework, $hasRivals, $payments);
	$faults = faults($shop, $hasRivals, $payments);
	foreach ($faults as $fault) {
		$fault($shop->waitingWorker());
	}
	$shop->allow(100 * $payments);
	$shop->until('the queue is empty', static fn () => $shop->queued() === 0);

	$books = books($shop, $payments);
	// A job with a rival may have charged before it is aborted, and an acquire may return too late to begin its job.
	$harm = ['not recorded', 'recorded twice', 'stale commits', 'lost updates', ...$hasRivals ? [] : ['charged twice']];
	$isRight = array_sum(array_intersect_key($books, array_flip($harm))) === 0
		&& $books[$hasRivals ? 'aborted' : 'acquired again'] > 0;
	$counts = array_map(static fn (string $what, int $count) => "$count $what", array_keys($books), $books);
	printf("%s %s, %s, ", $isRight ? 'ok' : 'FAILED', $framework, $hasRivals ? 'with rivals' : 'alone');
	printf("%d faults: %s\n", count($faults), implode(', ', $counts));
	if (!$isRight) {
		echo $shop->problems();
	}
	return $isRight;
}

// The objects end their processes, also those that are paused.
pcntl_async_signals(true);
foreach ([SIGINT, SIGTERM, SIGHUP] as $signal) {
	pcntl_signal($signal, static fn (int $signal) => exit(128 + $signal));
}
$status = 0;
foreach (explode(' ', $argv[2]) as $framework) {
	foreach (explode(' ', $argv[3]) as $part) {
		$status = play($framework, $part === 'rivals', (int) $argv[1]) ? $status : 1;
	}
}
exit($status);
