<?php

/* For run.php: a block that takes a lock runs a second time, while another owner holds that lock. */

declare(strict_types=1);

// These are meant to go on without the lock. cache.inc and leader.inc give them a rival.
const GO_ON_WITHOUT_LOCK = ['docs/recipes/caching.md', 'examples/cache.php', 'examples/leader.php'];

/** @return list<string> */
function ask_redis(string $socket, string ...$command): array
{
	exec(implode(' ', array_map(escapeshellarg(...), ['redis-cli', '-s', $socket, ...$command])) . ' 2>&1', $lines);
	return $lines;
}

/** @return array<string, string> the key of each lock => its last fence, which every acquisition changes */
function last_fences(string $socket): array
{
	$script = 'local all = redis.call("KEYS", "{*}:redislock:fence")
		for i, key in ipairs(all) do all[i] = key .. " " .. tostring(redis.pcall("GET", key)) end
		return all';
	$listed = implode("\n", ask_redis($socket, 'EVAL', $script, '0'));
	// doctor's own lock has a new name each time.
	preg_match_all('/^\{(?!.*redislock-doctor:)(.*)\}:redislock:fence (\d+)/m', $listed, $found);
	return array_combine($found[1], $found[2]);
}

/** The same code, in which a wait for a held lock runs out at once. */
function without_waits(string $code): string
{
	return preg_replace(
		['/\bwait: [\d.]+/', '/--wait \S+/', '/LockingHandler\(\)/', '/\braise-fence /'],
		['wait: 0.0', '--wait 0', 'LockingHandler(wait: 0.0)', 'raise-fence --wait 0 '],
		$code,
	);
}

/**
 * What is wrong with the block while these locks are held; null: nothing.
 *
 * @param list<string> $keys
 * @param Closure(): array{output: string, status: int} $run
 */
function problem_while_held(Block $block, string $socket, array $keys, Closure $run): ?string
{
	ask_redis($socket, 'MSET', ...array_merge(...array_map(fn (string $key) => [$key, 'another owner'], $keys)));
	['output' => $output, 'status' => $status] = $run();
	ask_redis($socket, 'DEL', ...$keys);

	// An exception is a refusal. An Error shows that the code has used a lock or a fence that it did not get.
	if (preg_match('/Uncaught \S*Error\b|^(PHP )?(Parse error|Warning|Notice|Deprecated):/m', $output)) {
		return "it crashes: $output";
	}
	$printed = preg_replace('/(PHP )?Fatal error:.*/s', '', $output);
	$succeeds = $block->expected === [] ? $status === 0 : str_contains($printed, $block->expected[0]);
	return $succeeds ? "it goes on without the lock: $output" : null;
}
