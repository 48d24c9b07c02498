<?php

/* Runs on the extension 1.2.0, whose messages cannot change: the patterns of Cause that no row of the table reaches. */

declare(strict_types=1);

use RedisLock\ConnectionException;
use RedisLock\LostException;
use RedisLock\QuorumException;
use RedisLock\UncertainException;
use RedisLock\Worker\Cause;

require __DIR__ . '/../../../tests/php/include/server.inc';
require __DIR__ . '/../src/Cause.php';

same(false, property_exists(LostException::class, 'leaseExpired'), 'this extension names causes only in messages');

$master = RedisServer::start(tcp: true);
$moved = new ConnectionException("a: this lock is on 127.0.0.1:$master->port, which did not answer a moment ago");
$master->signal('STOP');
same(true, Cause::isStall($moved, 0.0), 'a cluster names a stalled master');
$master->kill();
same(false, Cause::isStall($moved, 2.0), 'a cluster names a dead master');

$read = new UncertainException('acquire was sent, and its outcome is unknown: a: read error on connection');
same([false, true], [Cause::isStall($read, 0.01), Cause::isStall($read, 1.0)], 'a closed connection, and a timeout');

$refused = new ConnectionException('a: Connection refused');
$pending = new UncertainException('b: had not answered yet when a majority became impossible');
$quorum = new QuorumException('4 of 4 nodes gave no usable answer');
$quorum->errors = ['a' => $refused, 'b' => $refused, 'c' => $pending, 'd' => $pending];
same(false, Cause::isStall($quorum, 2.0), 'two of four nodes are dead, so waiting for the others is of no use');

$server = RedisServer::start();
$lock = $server->client(timeout: 30.0)->lock('job', 1.0);
wait_until(function () use ($lock) {
	try {
		return $lock->acquire(30.0);
	} catch (LostException) {
		// After a pause, the grant came too late.
		return null;
	}
}, 'the lock is acquired');
wait_until(fn () => !$lock->isHeld(), 'the lease is over');
same(true, Cause::isExpiry(throws(LostException::class, $lock->assertHeld(...), 'it is lost')), 'the lease ran out');
$lock = $server->client(timeout: 30.0)->lock('other', 600.0);
$lock->acquire();
$server->connect()->must('FLUSHALL');
$lock->renew();
same(false, Cause::isExpiry(throws(LostException::class, $lock->assertHeld(...), 'it is lost')), 'Redis lost it');
done();
exit(Checks::$failed === 0 ? 0 : 1);
