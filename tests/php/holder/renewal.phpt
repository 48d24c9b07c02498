--TEST--
The renewal thread keeps holder details, and a forked child stores its own process id
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../tool/skipif.inc';
require __DIR__ . '/../include/skipif_slow.inc';
--FILE--
<?php
require __DIR__ . '/holder.inc';

$client = client(timeout: 20.0, connectTimeout: 20.0);
$lock = take($client, 'exclusive', 'forked', autoRelease: false, label: '');
$lock->release();
$child = pcntl_fork();
if ($child === 0) {
	$lock->acquire();
	posix_kill(getmypid(), SIGKILL);
}
pcntl_waitpid($child, $status);
same($child, holder($client, 'forked')['details']['pid'], 'the child');

// The polyfill has no thread.
if (on_polyfill()) {
	done();
	exit;
}

foreach (KINDS as $kind) {
	$locks[] = take($client, $kind, $kind, ttl: 6.0, renewFor: 600.0);
	$keys[$kind] = redis()->must('KEYS', side_key(lock_key($kind), 'details*'))[0];
	redis()->must('PERSIST', $keys[$kind]);
}
foreach ($keys as $kind => $key) {
	wait_until(fn () => redis()->must('PTTL', $key) > 0, "$kind: a renewal sets the expiry", every: 0.05);
	same('', label($client, $kind), "$kind: they are still the holder's");
}
done();
--EXPECTREGEX--
(10|polyfill: 2) checks passed
