<?php

/* For the tests in which a job under `run` loses its lock. */

declare(strict_types=1);

require_once __DIR__ . '/tool.inc';

/**
 * Starts a job that reads its exit status from its input.
 *
 * @param string $before shell code that the job runs first
 */
function start_job(string $dsn, string $name, array $options = [], int $ttl = 8, string $before = ''): Tool
{
	$job = "$before trap 'echo told; exit 5' TERM; echo runs; read status; exit \$status";
	// With a wait, a slow first answer is no failure.
	$words = ['run', '--wait', '30', '--ttl', (string) $ttl, ...$options, $name, '--', 'sh', '-c', $job];
	$tool = new Tool($words, ['REDISLOCK_SERVERS' => $dsn]);
	same('runs', $tool->line(), "$name: it runs");
	return $tool;
}

/** Lets Redis lose one lock, as a crash would. */
function forget_lock(RedisServer $server, string $name): void
{
	$server->connect()->must('DEL', lock_key($name), fence_key($name));
}

function is_terminated(Tool $tool, string $what, string $cause): void
{
	// A job that is not terminated would wait for its input for ever.
	$output = [$tool->pipes[1]];
	stream_select($output, $none, $none, 30);
	$end = $tool->end();
	check($end['out'] === "told\n" && $end['status'] === 79 && str_contains($end['err'], $cause), $what, end: $end);
}
