--TEST--
A set's synchronized() reports a lost lock even if the release of another one fails
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

$server = RedisServer::start();
$redis = $server->connect();
$run = function (string $name, bool $loses) use ($server, $redis): string {
	$redis->must('ACL', 'SETUSER', $name, 'on', '>secret', '~*', '+@all');
	$dsn = str_replace('://', "://$name:secret@", $server->dsn());
	$set = (new RedisLock\Client($dsn, 'test:', timeout: 20.0))->locks(["$name-a", "$name-b"], 60.0);
	return $set->synchronized(function () use ($redis, $name, $loses): string {
		if ($loses) {
			$redis->must('DEL', "test:$name-a");
		}
		// Redis now refuses the release of the second lock.
		$redis->must('ACL', 'SETUSER', $name, 'resetkeys', "~*$name-a*");
		return 'the result';
	});
};
same('the result', $run('kept', false), 'a failed release is no loss');
throws(RedisLock\LostException::class, fn () => $run('lost', true), 'nor does it hide one');
done();
--EXPECT--
2 checks passed
