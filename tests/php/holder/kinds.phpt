--TEST--
Minimum hold time and holder details of every kind of lock, with the documented ACL
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
--FILE--
<?php
require __DIR__ . '/holder.inc';

$server = RedisServer::start();
$redis = $server->connect();
$commands = '+eval +evalsha +blpop +del +exists +get +incr +llen +lpop +lpush +lrange +ltrim +pexpire +pexpireat +pttl '
	. '+rpush +set +time +zadd +zcard +zrange +zrem +zremrangebyscore +zscore';
$redis->must(...explode(' ', "ACL SETUSER app on >pw ~t:* ~{t:*}:redislock:* ~{*}:redislock:*:t:* $commands"));
$client = new RedisLock\Client($server->dsn('app:pw'), 't:', 20.0, 20.0);
check_provider($client);
same([], $redis->must('ACL', 'LOG'), 'no new permission');
// A forced release of permits leaves its own record in such a key.
$isDetails = fn (string $key): bool => preg_match('/^broken \d+$/D', $redis->must('GET', $key)) !== 1;
same([], array_filter($redis->must('KEYS', '*details*'), $isDetails), 'details are deleted with their lock');

foreach (KINDS as $kind) {
	$lock = take($client, $kind, "over:$kind");
	usleep(30_000);
	same([true, false], [$lock->release(minHold: 0.02), $client->inspect("over:$kind")['held']], "$kind: time is over");

	$lock = take($client, $kind, "short:$kind", ttl: 600.0);
	usleep(30_000);
	$lock->release(minHold: 100.0);
	between(1, 99.98, $client->inspect("short:$kind")['remaining'], "$kind: counted from the acquisition");

	$lock = take($client, $kind, "renewed:$kind", label: '');
	$lock->renew(200_000.0);
	foreach (['details*', ...($kind === 'exclusive' ? ['fence'] : [])] as $key) {
		$found = $redis->must('KEYS', "{t:renewed:$kind}:redislock:$key")[0];
		between(199_000, 200_001, $redis->must('TTL', $found), "$kind: $key lasts as long as the lock");
	}
	$redis->must('CONFIG', 'SET', 'maxmemory', '1');
	same(true, $lock->release(minHold: 100.0), "$kind: with full memory");
	$redis->must('CONFIG', 'SET', 'maxmemory', '0');
}

$lock = take($client, 'exclusive', 'job', label: 'first');
$redis->must('SET', 't:job', 'another library');
same(null, label($client, 'job'), 'another token with the same fence');
foreach (['', '1', "1~\n", "1~2 host", str_repeat('9', 30) . "~1 a\nb"] as $record) {
	$redis->must('SET', '{t:job}:redislock:details', "{$lock->fence()} another library\n$record");
	same(null, label($client, 'job'), 'a malformed record');
}
throws(TypeError::class, fn () => $client->lock('job', label: []), 'an array is no label', 'label');

$redis->must('ACL', 'SETUSER', 'app', 'resetkeys', '~t:*', '~{t:*}:redislock:[fwh]*');
$lock = take($client, 'exclusive', 'denied', label: 'job');
same([null, true, true], [label($client, 'denied'), $lock->renew(), $lock->release()], 'locks work without that key');
done();
--EXPECT--
335 checks passed
