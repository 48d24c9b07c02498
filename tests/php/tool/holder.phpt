--TEST--
redislock run --at-least runs a job once, and ls, inspect and top show who holds a lock
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/tool.inc';

$start = fn (string $code) => tool(['run', '--at-least', '600', 'cron', 'sh', '-c', $code]);
same([3, 137], [$start('exit 3')['status'], $start('kill -9 $$')['status']], 'a failed run frees the lock');
$runs = array_map($start, array_fill(0, 3, 'echo s3cret'));
same([[0, 1, 1], ["s3cret\n", '', '']], [array_column($runs, 'status'), array_column($runs, 'out')], 'one run');
foreach (['ls', 'inspect'] as $command) {
	$seen = tool_json([$command, 'cron'])[0];
	same([true, 'sh'], [$seen['minHold'], $seen['details']['label']], "$command: arguments stay out of the label");
	check(str_contains(tool([$command, 'cron'])['out'], 'finished'), "$command says that it has finished");
}
same(0, tool(['release', '--force', '--yes', 'cron'])['status'], 'an operator ends the hold');
same(0, tool(['run', '--at-least', '600', 'cron', 'true', __FILE__, 's3cret'])['status'], 'then it runs again');
same(substr('true ' . __FILE__, 0, 200), tool_json(['ls', 'cron'])[0]['details']['label'], 'a script is named');
same(64, tool(['run', '--at-least', 'soon', 'cron', 'true'])['status'], 'not a number');

$lock = client(timeout: 20.0, connectTimeout: 20.0)->lock('watched', 600.0);
$lock->acquire();
$watch = new Tool(['watch', '--json', 'watched']);
$watch->line();
$lock->release(minHold: 300.0);
same('finished', json_decode($watch->line())->event, 'watch does not take a hold for a new holder');
unset($watch);

$label = "report\e]0;x\x07\n\xff";
$running = new Tool(['run', '--ttl', '600', '--label', $label, 'job', 'sh', '-c', 'echo up; cat']);
$running->line();
$permit = client(timeout: 20.0, connectTimeout: 20.0)->semaphore('api:{1}', 5, 600.0, 2, label: $label);
$permit->acquire();
foreach (['job' => $running->pid, 'api:{1}' => getmypid()] as $name => $pid) {
	foreach ([['ls'], ['inspect'], ['top', '--count', '1', '-i', '0.1']] as $command) {
		$out = tool([...$command, $name], ['COLUMNS' => '300'])['out'];
		same(1, preg_match('/' . preg_quote(gethostname()) . "\\s+pid +$pid\\b.*report/s", $out), "$command[0]: $out");
		same(0, preg_match('/[\e\x07\xff]/', $out), "$command[0] $name: only text");
		check(str_contains(json_encode(tool_json([...$command, $name])), "\"pid\":$pid,"), "$command[0] $name: JSON");
	}
}
redis()->must('INCR', fence_key('job'));
same(false, isset(tool_json(['ls', 'job'])[0]['details']), 'a later holder with the same token');
same(0, $running->end()['status'], 'the command ends');
done();
--EXPECT--
41 checks passed
