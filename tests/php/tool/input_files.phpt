--TEST--
redislock reads the file of an option from a pipe, and leaves the position of a plain file alone
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/tool.inc';

/** Runs shell code in which "cli" is the tool, and returns all that it prints. */
function in_bash(string $code, array $variables = []): string
{
	$command = ['bash', '-c', 'exec 2>&1; cli() (' . tool_command([]) . ' "$@"); ' . $code];
	$variables = tool_environment($variables + ['REDISLOCK_SERVERS' => null, 'DSN' => shared_dsn()]);
	$process = proc_open($command, [['null'], ['pipe', 'w']], $pipes, sys_get_temp_dir(), $variables);
	return stream_get_contents($pipes[1]) . proc_close($process);
}

$run = 'cli run --wait 30 --servers-file';
same("input\n0", in_bash("echo input | $run <(echo \"\$DSN\") job cat"), 'a process substitution');
foreach (['/dev/stdin', '/dev/fd/0', '/proc/self/fd/0'] as $path) {
	same("ran\n0", in_bash("echo \"\$DSN\" | $run $path job echo ran"), "a pipe as $path");
}
$open = 'file=$(mktemp); echo "$DSN" >"$file"; exec 3<"$file";';
same("ran\n0", in_bash("$open rm \"\$file\"; $run /dev/fd/3 job echo ran"), 'a deleted file');
same("ran\n1\n0", in_bash("$open $run /dev/fd/3 job echo ran; wc -l <&3; rm \"\$file\""), 'a plain file');
$said = in_bash("$run /dev/fd/99 job true");
check(str_contains($said, 'cannot read /dev/fd/99') && str_ends_with($said, '64'), 'a closed descriptor', said: $said);

$lock = client()->lock('held', 600.0);
$lock->acquire(30.0);
$code = 'cli release --servers-file <(echo "$DSN") --token-file <(echo "$TOKEN") held';
same("held: released\n0", in_bash($code, ['TOKEN' => $lock->detach()]), '--token-file');
done();
--EXPECT--
8 checks passed
