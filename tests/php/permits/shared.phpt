--TEST--
A shared lock: any number of readers, or one writer; from one to the other and back, and handed on by its token
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$client = client();
[$a, $b, $c] = [$client->lock('job', 60.0), $client->lock('job', 60.0), $client->lock('job', 60.0)];
$left = fn (): array => array_map(fn (string $key) => str_replace(lock_key('job'), 'job', $key), redis()->must('KEYS', '*' . lock_key('job') . '*'));

$fences = [$a->acquireRead(), $b->acquireRead()];
check($fences[1] > $fences[0] && $fences[0] > 0, 'two readers, each with a fence of its own', fences: $fences);
same(null, $c->acquire(), 'no writer');
same(null, redis()->must('SET', lock_key('job'), 'foreign', 'NX', 'PX', 1000), 'no other library');
throws(RedisLock\RedisLockError::class, fn () => $a->acquireRead(), 'twice with one object', 'already holds the lock');
same([true, true], [$a->isHeld(), $a->renew(90.0)], 'a reader renews');
between(60.0, 90.0, $a->remaining(), 'and has the new lease');
same(true, $client->inspect('job')['held'], 'inspect() sees that it is held');
same([true, false], [$a->release(), $a->release()], 'released, once');
same(null, $c->acquire(), 'still no writer');
same(true, $b->release(), 'the last reader leaves');
same(['{job}:redislock:fence'], $left(), 'only the fence is left');
$fences[] = $c->acquire();
same([null, null], [$a->acquireRead(), $a->acquireRead(0.02)], 'a writer keeps readers out');
same(true, $c->release(), 'the writer leaves');
$fences[] = $a->acquireRead();
same(null, $c->acquire(0.02), 'a writer waits in vain');
$fences[] = $b->acquireRead();
check($fences[array_key_last($fences)] !== null, 'and keeps nobody out after that');
same([true, true], [$a->release(), $b->release()], 'both leave');
$fences[] = $c->acquire();

// From one to the other.
throws(RedisLock\RedisLockError::class, fn () => $c->upgrade(), 'a writer cannot be upgraded', 'does not hold the shared lock');
throws(RedisLock\RedisLockError::class, fn () => $a->downgrade(), 'who holds nothing cannot be downgraded', 'does not hold the exclusive lock');
$fences[] = $c->downgrade();
$fences[] = $a->acquireRead();
same([null, true], [$c->upgrade(), $c->isHeld()], 'not alone: still shared');
same(true, $a->release(), 'the other one leaves');
$fences[] = $c->upgrade();
same([null, null], [$a->acquireRead(), $a->acquire()], 'alone, and exclusive');
same([true, true], [$c->renew(), $c->release()], 'renewed and released as any other');
$fences[] = $a->acquireRead();
redis()->must('DEL', lock_key('job'));
same([null, false], [$a->upgrade(), $a->renew()], 'a lost lock is not upgraded');
$fences[] = $a->acquire();
redis()->must('SET', lock_key('job'), 'foreign', 'PX', 60000);
same([null, false], [$a->downgrade(), $a->isHeld()], 'nor downgraded');
redis()->must('DEL', lock_key('job'));

// By its token.
$fences[] = $a->acquireRead();
$fences[] = $b->acquireRead();
$token = $a->detach();
same(null, $c->attach('nobody'), 'a wrong token takes nothing over');
$fences[] = $c->attach($token);
same([null, true, true], [$a->attach($token), $c->isHeld(), $c->token() !== $token], 'taken over once, with a new token');
same([true, true, true], [$c->release(), $b->release(), is_free('job')], 'both are given back');
$fences[] = $c->acquire();
$fences[] = $b->attach($c->detach());
same([null, true], [$a->acquireRead(), $b->release()], 'the object that was a reader takes over a writer');
$sorted = $fences;
sort($sorted);
same($sorted, array_values(array_unique($fences)), 'every fence is larger than all before', $fences);

// What it does at the end.
same('done', $a->synchronized(fn (int $fence, RedisLock $lock) => $lock->downgrade() && $b->acquireRead() ? 'done' : null), 'synchronized() gives back what it has become');
same([true, true], [$b->release(), is_free('job')], 'the other reader as well');
$a->acquireRead();
unset($a);
$b->acquireRead();
same(true, $b->release(confirm: false), 'released without waiting');
same(true, acquire_briefly($client->lock('job'), 5.0) > 0, 'all of them were given back');
$b->acquireRead(5.0);
same([true, false], [$client->forceRelease('job'), $b->release()], 'released by force');
done();
?>
--EXPECT--
34 checks passed
