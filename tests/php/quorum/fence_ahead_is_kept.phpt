--TEST--
On a quorum, each node keeps a fence that is ahead of its clock until then, and for the retention after that
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/quorum.inc';

const DAY = 86_400_000;

$quorum = Quorum::start(3);
$lock = $quorum->client(timeout: 30.0)->lock('job', 120.0, label: 'report');
// With two nodes left, both take part in every round.
$quorum->kill(2);
$ahead = (time() + 30 * 86400) * 1_000_000;
$kept = function (string $what) use ($quorum) {
	foreach ([0, 1] as $i) {
		between(31 * DAY - 600_000, 31 * DAY, $quorum->look($i)->must('PTTL', fence_key('job')), "$what: node $i");
	}
};

$quorum->look(0)->must('SET', fence_key('job'), $ahead, 'PX', 600_000);
same($ahead + 1, $lock->acquire(30.0), 'one node grants it, and the other is raised');
$kept('acquired');
$quorum->each([0, 1], fn (RespConnection $node) => $node->must('PEXPIRE', fence_key('job'), 600_000));
same($ahead + 2, $lock->attach($lock->detach()), 'attach()');
$kept('attached');

same([true, true], [$lock->renew(), $lock->release()], 'renew() and release()');
$kept('renewed and released');
done();
--EXPECT--
9 checks passed
