--TEST--
A wrong or missing password is a ServerException with its code
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start(['requirepass' => 'right'], tcp: true);
$calls = fn (RedisLock\Client $client): array => [
	'acquire()' => fn () => $client->lock('job')->acquire(),
	'attach()' => fn () => $client->lock('job')->attach('token'),
	'synchronized()' => fn () => $client->lock('job')->synchronized(fn () => print("called\n")),
	'Client::release()' => fn () => $client->release('job', 'token'),
	'Client::renew()' => fn () => $client->renew('job', 'token', 1.0),
	'Client::inspect()' => fn () => $client->inspect('job'),
	'Client::forceRelease()' => fn () => $client->forceRelease('job'),
];
foreach ([$server->dsn(), $server->tcpDsn()] as $dsn) {
	foreach ($calls(new RedisLock\Client($dsn, 'test:')) as $what => $call) {
		server_error('NOAUTH', $call, "$what without a password");
	}
	// Waiting takes a longer command, and Redis has another error for it.
	throws(RedisLock\ServerException::class, fn () => (new RedisLock\Client($dsn, 'test:'))->lock('job')->acquire(1.0), 'waiting without a password', 'NOAUTH Authentication required');
}
foreach ([$server->dsn(':wrong'), $server->tcpDsn(':wrong'), $server->dsn('default:wrong'), $server->tcpDsn('nobody:right')] as $dsn) {
	foreach ($calls(new RedisLock\Client($dsn, 'test:')) as $what => $call) {
		server_error('WRONGPASS', $call, "$what with a wrong password");
	}
}
foreach ([$server->dsn(':right'), $server->tcpDsn(':right'), $server->dsn('default:right'), $server->tcpDsn('default:right')] as $dsn) {
	$lock = (new RedisLock\Client($dsn, 'test:'))->lock('job');
	check($lock->acquire() > 0, 'with the right password it works');
	same(true, $lock->release(), 'and so does release()');
}
// A server that asks for none, and gets one.
$open = RedisServer::start();
throws(RedisLock\ServerException::class, fn () => (new RedisLock\Client($open->dsn('nobody:x'), 'test:'))->lock('job')->acquire(), 'a user that does not exist');
// The server closes the connection after this answer. The next call must not use it, however late that shows.
$proxy = FaultProxy::before($open);
$proxy->onCommand('acquire', 'answer', bytes: "-ERR Protocol error: unauthenticated multibulk length\r\n");
$client = $proxy->client(timeout: 30.0);
server_error('NOAUTH', fn () => $client->lock('job')->acquire(), 'a long command without a password');
$proxy->waitClients(0);
done();
?>
--EXPECT--
97 checks passed
