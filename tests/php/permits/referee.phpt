--TEST--
Readers, writers and permits of one name by many processes, some of which are killed or stopped: the referee has nothing to say
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/permits.inc';

foreach ([['read', 'read', 'read', 'read', 'write'], ['1/3', '1/3', '1/3', '2/3'], ['1/3', '1/3', '1/3', 'write']] as $mix) {
	$queue = new Queue();
	riot($queue, $mix, $queue->server->dsn(), function (array $workers): void {
		end($workers)->signal('KILL');
		$workers[0]->signal('STOP');
		usleep(300_000);
		$workers[0]->signal('CONT');
		wait_until(fn () => !file_exists('/proc/' . end($workers)->pid . '/exe'), 'the killed worker is gone');
	});
	wait_until(fn () => $queue->redis->must('EXISTS', lock_key('job')) === 0, 'nothing stays locked', 5.0);
}
done();
?>
--EXPECT--
69 checks passed
