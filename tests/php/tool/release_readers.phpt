--TEST--
release --force spares a writer that has followed the readers while it asked
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$reader = client()->lock('job', 600.0);
$writer = client()->lock('job', 600.0);
foreach ([true, false] as $isFollowed) {
	$reader->acquireRead();
	$tool = new Tool(['release', 'job', '--force'], terminal: true);
	$tool->until('to continue: ');
	if ($isFollowed) {
		$reader->release();
		$writer->acquire();
	}
	$tool->type("job\n");
	$tool->until('released');
	$status = $tool->end()['status'];
	same($isFollowed ? [1, true] : [0, false], [$status, client()->inspect('job')['held']], 'the status and the lock');
	$writer->release();
}
done();
--EXPECTF--
%d checks passed
