<?php

/*
 * The Laravel and Symfony packages of 1.2.0 read exception messages to decide what to do, and users may update the
 * extension first. This provokes real failures and passes each one to that code.
 *
 *     classification.php CHECKOUT-OF-1.2.0
 *
 * Without the extension, it tests the polyfill in TEST_TREE. It also runs on 1.5.0, which defines the expected results.
 */

declare(strict_types=1);

use RedisLock\Client;
use RedisLock\FailureException;
use RedisLock\LostException;

require __DIR__ . '/../autoload.inc';
require __DIR__ . '/../../../php/errors/causes.inc';
require __DIR__ . '/../../../php/include/cluster.inc';
require __DIR__ . '/../../../php/include/fault_proxy.inc';
require __DIR__ . '/../../../php/quorum/quorum.inc';
require "$argv[1]/integrations/laravel/src/Stalls.php";
require "$argv[1]/integrations/symfony/src/Stalls.php";
require "$argv[1]/integrations/symfony/src/Messenger/MessageLock.php";

/** The packages that take a failure for an unresponsive server, and retry the call. */
const BOTH = ['Laravel', 'Symfony'];
const NEITHER = [];

const HASTY = ['timeout' => 0.1, 'connectTimeout' => 0.1];
const PATIENT = ['timeout' => 30.0, 'connectTimeout' => 30.0];

/** @param float $took the packages ignore some phrases if the call failed at once */
function retried_by(array $expected, callable $call, string $what, float $took = 2.0): string
{
	$failure = throws(FailureException::class, $call, $what);
	$retries = [
		'Laravel' => (new ReflectionMethod(RedisLock\Laravel\Stalls::class, 'isStall'))->invoke(null, $failure, $took),
		'Symfony' => (new ReflectionMethod(RedisLock\Symfony\Stalls::class, 'isTimeout'))
			->invoke(null, $failure, $took),
	];
	same($expected, array_keys(array_filter($retries)), "$what: {$failure->getMessage()}");
	return $failure->getMessage();
}

function each_call_retried_by(array $expected, Client $client, string $what, bool $permits = true): void
{
	foreach (first_calls($client, 'job', $permits) as $name => $call) {
		retried_by($expected, $call, "$what, $name");
	}
}

/** With Sentinel, a call retries until its time is up, so its timeout must be short. A pause can use that up. */
function without_timeout(callable $call): Closure
{
	return fn () => throw wait_until(function () use ($call): ?Throwable {
		$failure = throws(FailureException::class, $call, 'it fails');
		return $failure->timedOut || str_contains($failure->getMessage(), 'no sentinel answers') ? null : $failure;
	}, 'a failure other than a timeout');
}

/** Messenger lets a handler that merely finished late read its fencing token. */
function is_merely_late(object $lock): bool
{
	$pattern = (new ReflectionClassConstant(RedisLock\Symfony\Messenger\MessageLock::class, 'RAN_OUT'))->getValue();
	return preg_match($pattern, throws(LostException::class, $lock->assertHeld(...), 'it is lost')->getMessage()) === 1;
}

function test_one_server(): void
{
	$server = RedisServer::start(tcp: true);
	$proxy = FaultProxy::before($server);
	// When a connection closes, phpredis opens a new one and waits there until its timeout.
	if (!extension_loaded('redis')) {
		$client = $proxy->client(timeout: 30.0);
		$proxy->onCommand('acquire', 'cut', times: 0);
		// Predis has the same words for a timeout, so only the duration tells them apart.
		$took = extension_loaded('redislock') ? 2.0 : 0.0;
		retried_by(NEITHER, fn () => $client->lock('job')->acquire(), 'a closed connection', $took);
		$proxy->clear();
		$proxy->onReply('release', 'cut', contains: lock_key('other'));
		retried_by(BOTH, fn () => $client->release('other', 'token'), 'a lost reply to a release');
	}
	each_call_retried_by(NEITHER, new Client($server->tcpDsn('unknown:user'), ...PATIENT), 'wrong credentials');
	each_call_retried_by(NEITHER, new Client("unix://$server->socket.gone", ...PATIENT), 'a missing socket');
	$server->connect()->must('CONFIG', 'SET', 'maxmemory', 1);
	$message = retried_by(NEITHER, fn () => $server->client(timeout: 30.0)->lock('job')->acquire(), 'an error reply');
	check(preg_match('/^\S+: OOM command not allowed/', $message) === 1, 'the CLI reads ADDRESS: CODE text', $message);

	$server->signal('STOP');
	// phpredis says "socket error" here, which the Laravel package never knew.
	$expected = extension_loaded('redis') ? ['Symfony'] : BOTH;
	each_call_retried_by($expected, new Client($server->dsn(), ...HASTY), 'a stopped server');
	retried_by(BOTH, fn () => (new Client($server->tcpDsn(':secret'), ...HASTY))->inspect('job'), 'stopped in AUTH');

	$server->kill();
	each_call_retried_by(NEITHER, new Client($server->tcpDsn(), ...PATIENT), 'a refused connection');
}

function test_full_backlog(): void
{
	$server = RedisServer::start(['tcp-backlog' => '16']);
	$server->signal('STOP');
	for ($waiting = []; $stream = @stream_socket_client("unix://$server->socket", timeout: 30);) {
		$waiting[] = $stream;
	}
	// The extension reports this as a refused connection.
	$expected = extension_loaded('redislock') ? NEITHER : BOTH;
	retried_by($expected, fn () => (new Client($server->dsn(), ...PATIENT))->inspect('job'), 'a full backlog');
}

function test_sentinel(): void
{
	$master = RedisServer::start(tcp: true);
	$sentinel = RedisServer::start(tcp: true, sentinel: true);
	// One sentinel never reaches a quorum of two, so it keeps naming this master.
	$sentinel->connect()->must('SENTINEL', 'MONITOR', 'main', '127.0.0.1', $master->port, 2);
	$acquire = fn (string $path) => (new Client($sentinel->tcpDsn(path: $path), ...HASTY))->lock('job')->acquire(...);

	retried_by(NEITHER, without_timeout($acquire('/0?sentinel=unknown')), 'an unknown master');
	$master->kill();
	retried_by(NEITHER, without_timeout($acquire('/1?sentinel=main')), 'a dead master');
	$sentinel->signal('STOP');
	retried_by(['Laravel'], $acquire('/2?sentinel=main'), 'a stopped sentinel');
	$sentinel->kill();
	retried_by(NEITHER, without_timeout($acquire('/3?sentinel=main')), 'a dead sentinel');
}

function test_cluster(): void
{
	$cluster = new Cluster(options: ['cluster-node-timeout' => '600000']);
	$master = $cluster->nodes[1];
	$name = $cluster->nameOn($master);
	$client = $cluster->client(...HASTY);
	$master->signal('STOP');
	$redirected = wait_until(function () use ($client, $name): ?Throwable {
		$failure = throws(FailureException::class, fn () => $client->inspect($name), 'a stopped master');
		return str_contains($failure->getMessage(), ' is on ') ? $failure : null;
	}, 'another node names the stopped master');
	// The packages connect to the address in the message to see whether that master is alive.
	retried_by(BOTH, fn () => throw $redirected, 'a redirection to a stopped master');
	$master->kill();
	retried_by(NEITHER, fn () => throw $redirected, 'a redirection to a dead master');
}

function test_quorum(): void
{
	$quorum = Quorum::start(3, tcp: true);
	$quorum->stop(0, 1, 2);
	each_call_retried_by(BOTH, $quorum->client(...HASTY), 'a stopped quorum', permits: false);
	$quorum->kill(0);
	$quorum->kill(1);
	$acquire = (new Client($quorum->dsns(':new'), ...PATIENT))->lock('job')->acquire(...);
	$failure = throws(RedisLock\QuorumException::class, $acquire, 'a dead majority');
	retried_by(NEITHER, fn () => throw $failure, 'a dead majority');
	retried_by(['Symfony'], fn () => throw array_values($failure->errors)[2], 'a node that was not waited for');
}

function test_lost_locks(): void
{
	$server = RedisServer::start();
	$client = $server->client(timeout: 30.0);
	$lock = $client->lock('released by force', 600.0);
	same(false, is_merely_late($lock), 'a lock that was never acquired');
	$lock->acquire();
	$client->forceRelease('released by force');
	$lock->renew();
	same(false, is_merely_late($lock), 'a lock that was released by force');

	foreach (['a TTL' => 0, 'renewFor' => 1] as $limit => $renews) {
		// If a pause delays a renewal, the lock is lost for another reason. The next lease is longer.
		$ttl = 0.1;
		$lock = wait_until(function () use ($client, $limit, $renews, &$ttl): ?RedisLock {
			$ttl *= 2;
			$lock = $client->lock("$limit $ttl", $ttl, renewFor: $renews * $ttl);
			$lock->acquire(30.0);
			wait_until(fn () => !$lock->isHeld(), 'the lease ends');
			return throws(LostException::class, $lock->assertHeld(...), 'it is lost')->leaseExpired ? $lock : null;
		}, "$limit runs out");
		same(true, is_merely_late($lock), "$limit has run out");
	}

	$lock = $client->lock('not renewed', 2.0);
	$lock->acquire(30.0);
	$server->connect()->must('ACL', 'SETUSER', 'default', '-@scripting');
	try {
		$lock->renew();
	} catch (FailureException) {
		// The message of the loss now includes this failure.
	}
	wait_until(fn () => !$lock->isHeld(), 'the lease ends');
	same(true, is_merely_late($lock), 'a lease that ran out after a failed renewal');

	$fake = new RedisLock\Testing\FakeClient();
	$lock = $fake->lock('job', 1.0);
	$lock->acquire();
	$fake->advance(2.0);
	same(true, is_merely_late($lock), 'a fake lock that has expired');
}

test_one_server();
test_full_backlog();
test_lost_locks();
if (extension_loaded('redislock')) {
	test_sentinel();
	test_cluster();
	test_quorum();
}
done();
exit(Checks::$failed === 0 ? 0 : 1);
