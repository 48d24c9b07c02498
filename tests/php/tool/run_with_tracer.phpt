--TEST--
redislock run forwards SIGVTALRM unless Datadog's tracer is loaded
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

// The CLI's unqualified call finds this function first, which saves building an extension named ddtrace.
$tracer = tmpfile();
fwrite($tracer, '<?php namespace RedisLock\Tool\Run;
	function extension_loaded(string $name): bool { return $name === "ddtrace" || \extension_loaded($name); }');
$status = function (array $settings): int {
	$tool = new Tool(['run', 'job', 'sh', '-c', 'echo started; exec sleep 300'], settings: $settings);
	$tool->line();
	// Pending signals are taken in the order of their numbers, so SIGIO cannot overtake SIGVTALRM.
	posix_kill($tool->pid, SIGVTALRM);
	posix_kill($tool->pid, SIGIO);
	return $tool->end()['status'];
};
same(128 + SIGVTALRM, $status([]), 'without the tracer');
same(128 + SIGIO, $status(['auto_prepend_file' => stream_get_meta_data($tracer)['uri']]), 'with the tracer');
done();
--EXPECT--
2 checks passed
