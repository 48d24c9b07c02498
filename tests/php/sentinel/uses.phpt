--TEST--
Behind sentinels: every use of a lock works on the master that most of them name; they have a user and a password of their own
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/sentinel.inc';
require __DIR__ . '/../include/uses.inc';
require __DIR__ . '/../include/busy_set.inc';

[$guarded, $login] = Watched::login('guard', 'wa&tch');
$watched = new Watched(['user' => ['app', 'on', '>s:cret', '~*', '+@all']], $guarded);
// A sentinel of Redis 6.0 has only the default user, so everybody needs its password.
[$user, $anybody] = redis_is_before('6.2') ? ['default', $login] : ['guard', ''];
$dsn = $watched->dsn('app:s%3Acret', $login);
check_uses($dsn, 'job', fn () => $watched->master()->connect());
check_busy_sets(new RedisLock\Client($dsn, prefix(), timeout: 30.0), 'behind Sentinel');
check(preg_match('/ user=app\s/', $watched->master()->connect()->must('CLIENT', 'LIST')) === 1, 'the user of the DSN is that of the master');
foreach ($watched->sentinels as $i => $sentinel) {
	check(preg_match("/ user=$user\s/", $sentinel->connect()->must('CLIENT', 'LIST')) === 1, "sentinel $i has its own user");
}
$take = fn (string $dsn) => acquire_briefly((new RedisLock\Client($dsn, prefix()))->lock('job'));
server_error('WRONGPASS', fn () => $take($watched->dsn(query: "$login-wrong")), 'a wrong password for the sentinels');
server_error('WRONGPASS', fn () => $take($watched->dsn('app:wrong', $login)), 'a wrong password for the master');
throws(RedisLock\FailureException::class, fn () => $take(str_replace('sentinel=locks', 'sentinel=other', $watched->dsn(query: $anybody))), 'a master that nobody knows', 'other');

// One sentinel believes in another master.
$wrong = RedisServer::start(tcp: true);
[$mistaken] = Watched::startSentinels($guarded);
$mistaken->connect()->must('SENTINEL', 'MONITOR', Watched::NAME, '127.0.0.1', $wrong->port, 1);
check($take($mistaken->tcpDsn(path: '/0') . strstr($watched->dsn(query: $anybody), '?sentinel') . "&seed=127.0.0.1:{$watched->sentinels[0]->port}") > 0, 'most are right');
same(0, $wrong->connect()->must('DBSIZE'), 'and nothing went to the other master');

$watched->sentinels[0]->kill();
check($take($watched->dsn(query: $anybody)) > 0, 'one sentinel is gone');
$watched->sentinels[1]->signal('STOP');
check($take($watched->dsn(query: $anybody)) > 0, 'and another one hangs');
done();
?>
--EXPECTF--
%d checks passed
