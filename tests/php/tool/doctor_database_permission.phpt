--TEST--
redislock doctor: a user who may not use the DSN's database gets one finding, and its remedy works
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require_once __DIR__ . '/../include/server.inc';
if (!str_contains(basename(redis_binary()), 'valkey') || redis_is_before('9.1')) {
	echo 'skip this server cannot limit a user to some databases';
}
?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start(['appendonly' => 'yes']);
$admin = $server->connect();
// A connection starts in database 0, and has to select any other.
foreach ([0, 2] as $database) {
	$admin->must('ACL', 'SETUSER', 'app', 'reset', 'on', '>s3cret', '~*', '+@all', 'db=1');
	$dsn = $server->dsn('app:s3cret', "db=$database");
	$acquire = fn () => acquire_briefly((new RedisLock\Client($dsn, timeout: 30.0))->lock("job$database", 60.0));
	$failure = throws(RedisLock\ServerException::class, $acquire, "database $database: a lock fails", 'db= rule');
	check(!str_contains($failure->getMessage(), '+eval'), 'and its exception lists no commands');

	foreach ([null, $server->dsn('', "db=$database")] as $adminDsn) {
		$said = doctor([], ['REDISLOCK_SERVERS' => $dsn, 'REDISLOCK_ADMIN_SERVERS' => $adminDsn]);
		same(['missing-database'], array_column($said['all'], 'id'), "database $database: one finding");
		$words = ["may not use database $database", 'your other workers'];
		found($said, 'missing-database', 'problem', "database $database", ...$words);
	}
	same(1, paste($said, 'missing-database', $server), 'the remedy is one command');
	check($acquire() > 0, "database $database: after it, the lock works");
	same([], doctor([], ['REDISLOCK_SERVERS' => $dsn])['all'], 'and doctor finds nothing');
	$other = new RedisLock\Client($server->dsn('app:s3cret', 'db=1'), timeout: 30.0);
	check(acquire_briefly($other->lock("other$database", 60.0)) > 0, 'the user keeps the database that it had');
}
done();
--EXPECT--
30 checks passed
