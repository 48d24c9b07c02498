<?php
/*
 * Compares what the workers were told with what the database holds. It knows nothing of how they work. checker_test()
 * shows that it notices each kind of harm.
 */
declare(strict_types=1);

/**
 * What the workers have written down. Of one that was killed the last line may be cut off.
 *
 * @param list<string> $files
 * @return array<string, array{id: string, fences: array<string, int>, begun?: int, until?: int, outcome: string,
 *         asked: int, at: int}> try => what is known of it: it got its fences between begun and until, and ended then (at)
 */
function read_tries(array $files): array
{
	$tries = [];
	foreach ($files as $file) {
		foreach (file($file, FILE_IGNORE_NEW_LINES) as $line) {
			[$what, $id, $number, $first, $second, $third] = json_decode($line, true) ?? ['cut off', '', '', '', '', ''];
			if ($what === 'fences') {
				$tries["$id/$number"] = ['id' => $id, 'fences' => $first, 'begun' => $second, 'until' => $third]
					+ ['outcome' => 'killed', 'asked' => 1, 'at' => PHP_INT_MAX];
			} elseif ($what === 'end') {
				$tries["$id/$number"] = ['outcome' => $first, 'asked' => $second, 'at' => $third] + ($tries["$id/$number"] ?? ['id' => $id, 'fences' => []]);
			}
		}
	}
	return $tries;
}

/**
 * @param array<string, array> $tries see read_tries()
 * @param list<array{transfer: string, account: string, fence: int, was: int, cents: int}> $entries
 * @param array<string, int> $balances account => cents at the end
 * @return list<string> what is wrong; the words before the colon are the kind
 */
function check_bank(array $tries, array $entries, array $balances, int $opening): array
{
	$wrong = $written = [];
	usort($entries, static fn (array $a, array $b) => $a['fence'] <=> $b['fence']);
	// In the order of their fences, the entries of an account go from the opening balance to the last one without a gap.
	$cents = array_fill_keys(array_keys($balances), $opening);
	foreach ($entries as $entry) {
		['transfer' => $id, 'account' => $account] = $entry;
		if ($entry['was'] !== $cents[$account]) {
			$wrong[] = "lost update: $id read $entry[was] from $account, although {$cents[$account]} had been written";
		}
		if ($entry['cents'] < 0) {
			$wrong[] = "negative: $account has $entry[cents] after $id";
		}
		$cents[$account] = $entry['cents'];
		$written[$id][$account] = $entry['fence'];
	}
	foreach ($balances as $account => $balance) {
		if ($balance !== $cents[$account]) {
			$wrong[] = "lost update: $account has $balance, but its last entry says {$cents[$account]}";
		}
	}
	// What a worker was told is so. After a failure, or if it was killed, both is possible.
	$given = [];
	foreach ($tries as $try => ['id' => $id, 'outcome' => $outcome, 'fences' => $fences]) {
		ksort($fences);
		isset($written[$id]) && ksort($written[$id]);
		$isThere = ($written[$id] ?? null) === $fences;
		if (($outcome === 'done' && !$isThere) || ($outcome === 'done before' && !isset($written[$id]))) {
			$wrong[] = "lost write: $try was told \"$outcome\", but the transfer was not saved";
		} elseif (in_array($outcome, ['late', 'taken', 'busy', 'done before', 'no money'], true) && $isThere) {
			$wrong[] = "ghost: $try was told \"$outcome\", but its write was saved";
		}
		foreach ($fences as $account => $fence) {
			isset($given[$account][$fence]) && $wrong[] = "fence: $fence was issued twice for $account";
			$given[$account][$fence] = $tries[$try];
		}
	}
	foreach ($written as $id => $fences) {
		count($fences) === 2 || $wrong[] = "half: $id is on " . count($fences) . ' accounts';
	}
	// A lock that was taken after another had been taken has the larger fence.
	foreach ($given as $account => $holders) {
		ksort($holders);
		$latest = 0;
		foreach ($holders as $fence => $holder) {
			$holder['until'] < $latest && $wrong[] = "fence: $fence of $account is larger than one that was issued later";
			$latest = max($latest, $holder['begun']);
		}
	}
	// Who was refused had lost a lock to somebody.
	foreach ($tries as $try => ['outcome' => $outcome, 'fences' => $fences, 'at' => $at]) {
		$reasons = 0;
		foreach ($outcome === 'late' ? $fences : [] as $account => $fence) {
			foreach ($given[$account] as $other => $holder) {
				$reasons += (int) ($other > $fence && $holder['begun'] < $at);
			}
		}
		if ($outcome === 'late' && $reasons === 0) {
			$wrong[] = "no reason: $try was rejected although no worker had a higher fencing token";
		}
	}
	return $wrong;
}

/** Changes a good history in one thing at a time. @return list<string> what the checker has not noticed, or has made up */
function checker_test(): array
{
	$good = ['tries' => [], 'entries' => [], 'balances' => ['a' => 70, 'b' => 130]];
	foreach ([1 => 10, 2 => 20, 3 => 30] as $n => $fence) {
		$good['tries']["t$n/1"] = ['id' => "t$n", 'fences' => ['a' => $fence, 'b' => $fence + 1], 'begun' => 100 * $n]
			+ ['until' => 100 * $n + 10, 'outcome' => 'done', 'asked' => 2, 'at' => 100 * $n + 20];
		$good['entries']["a$n"] = ['transfer' => "t$n", 'account' => 'a', 'fence' => $fence, 'was' => 110 - 10 * $n, 'cents' => 100 - 10 * $n];
		$good['entries']["b$n"] = ['transfer' => "t$n", 'account' => 'b', 'fence' => $fence + 1, 'was' => 90 + 10 * $n, 'cents' => 100 + 10 * $n];
	}
	// Stopped before the third one had its locks, refused when it went on.
	$good['tries']['t4/1'] = ['id' => 't4', 'fences' => ['a' => 25, 'b' => 26], 'begun' => 250, 'until' => 260]
		+ ['outcome' => 'late', 'asked' => 2, 'at' => 400];
	$cases = [
		'nothing' => [null, []],
		'a killed worker has written' => [null, ['tries' => ['t3/1' => ['outcome' => 'killed']]]],
		'two have read the same balance' => ['lost update', ['entries' => ['a3' => ['was' => 90, 'cents' => 80]], 'balances' => ['a' => 80]]],
		'an old balance came back' => ['lost update', ['balances' => ['a' => 80]]],
		'writes in another order than their fences' => ['lost update', [
			'entries' => ['a2' => ['fence' => 31], 'b2' => ['fence' => 32]],
			'tries' => ['t2/1' => ['fences' => ['a' => 31, 'b' => 32], 'until' => 500, 'at' => 500]],
		]],
		'a balance is negative' => ['negative', ['entries' => ['a3' => ['cents' => -1]], 'balances' => ['a' => -1]]],
		'done, but by another try' => ['lost write', ['tries' => ['t3/1' => ['fences' => ['a' => 33, 'b' => 34]]]]],
		'refused, and written all the same' => ['ghost', ['tries' => ['t2/1' => ['outcome' => 'no money']]]],
		'a fence was given twice' => ['fence', ['tries' => ['t4/1' => ['fences' => ['a' => 30]]]]],
		'a later lock has the smaller fence' => ['fence', ['tries' => ['t4/1' => ['fences' => ['a' => 15], 'begun' => 350, 'until' => 360]]]],
		'refused, and nobody had a larger fence' => ['no reason', [
			'tries' => ['t4/1' => ['fences' => ['a' => 35, 'b' => 36], 'begun' => 350, 'until' => 360]],
		]],
	];
	$missed = [];
	foreach ($cases as $case => [$kind, $change]) {
		$history = array_replace_recursive($good, $change);
		$wrong = check_bank($history['tries'], array_values($history['entries']), $history['balances'], 100);
		$kinds = array_unique(array_map(static fn (string $what) => strstr($what, ':', true), $wrong));
		if ($kinds !== ($kind === null ? [] : [$kind])) {
			$missed[] = "the checker, $case: " . ($wrong === [] ? 'it has noticed nothing' : implode('; ', $wrong));
		}
	}
	return $missed;
}
