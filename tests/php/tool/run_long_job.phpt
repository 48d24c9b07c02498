--TEST--
redislock run renews its lock for days, unless --max-time is given
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
require __DIR__ . '/../faults/clock.inc';
if (c_compiler() === null) {
	die('skip needs a C compiler');
}
?>
--FILE--
<?php

require __DIR__ . '/lost_lock.inc';
require __DIR__ . '/../faults/clock.inc';

const DAY = 86400;

$clock = new WallClock(allClocks: true);
$start = fn (string $name, string ...$options) => start_job(shared_dsn(), $name, $options, ttl: 10 * DAY);
$backup = $clock->inPhp(fn () => $start('backup'));
$limited = $clock->inPhp(fn () => $start('limited', '--max-time', '1h'));
// The server's clock stays where it is, so a renewal only shows on a shortened lock.
redis()->must('EXPIRE', lock_key('backup'), 600);
$clock->set(7 * DAY);
wait_until(fn () => redis()->must('TTL', lock_key('backup')) > 9 * DAY, 'it is renewed after a week');
$clock->set(11 * DAY);
$backup->type("3\n");
same(['out' => '', 'err' => '', 'status' => 3], $backup->end(), 'the job finishes');
is_terminated($limited, 'a job with a limit is terminated', 'reached --max-time (3600 s)');
done();
--EXPECT--
4 checks passed
