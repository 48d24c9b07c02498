<?php

declare(strict_types=1);

// An application's side of the dialogue with compare.php.

namespace RedisLock\Bench\Lists;

use Closure;

/** Whether this application has our packages. Without them, it has the row locks and the framework's nested locks. */
function is_ours(): bool
{
	return getenv('BENCH_SIDE') === 'ours';
}

/**
 * @param non-empty-list<int> $ids
 * @return non-empty-list<string>
 */
function names(array $ids): array
{
	return array_map(static fn (int $id): string => "wallet:$id", $ids);
}

/**
 * Prints the names of the interfaces. For each request in its input, it then prepares the work, and times it when it
 * is told to.
 *
 * @param array<string, Closure(string, non-empty-list<int>): (Closure(): mixed)> $interfaces each gets the
 *     column and the wallets
 */
function serve(array $interfaces): void
{
	echo json_encode(array_keys($interfaces)), "\n";
	while (($line = fgets(STDIN)) !== false) {
		[$name, $column, $size] = json_decode($line, true);
		$work = $interfaces[$name]($column, range(1, (int) $size));
		echo "[]\n";
		fgets(STDIN);
		$start = hrtime(true);
		$work();
		echo json_encode([(hrtime(true) - $start) / 1e6]), "\n";
	}
}
