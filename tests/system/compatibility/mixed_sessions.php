<?php
/* Requests of the last release and of the working tree share a session: its lock, its waiters and a logout's mark. */
declare(strict_types=1);

require __DIR__ . '/versions.inc';

/** A request that evaluates each expression it is sent. Its handler keeps the data in Redis, and takes no lock itself. */
function request(Version $version, RedisServer $server): Worker
{
	return $version->worker(<<<'PHP'
		$store = new class (new RespConnection($argument)) implements SessionHandlerInterface {
			public function __construct(private RespConnection $redis) {}
			public function open($path, $name): bool { return true; }
			public function close(): bool { return true; }
			public function gc($lifetime): int { return 0; }
			public function read($id): string { return $this->redis->must('GET', $id) ?? ''; }
			public function write($id, $data): bool { return $this->redis->must('SET', $id, $data) === 'OK'; }
			public function destroy($id): bool { return $this->redis->must('DEL', $id) >= 0; }
		};
		$client = new RedisLock\Client($argument, 'test:', 20.0, 20.0);
		$session = new RedisLock\Session\LockingHandler($store, $client, ttl: 120.0, wait: 60.0, maxWaiters: 1);
		while (true) {
			try {
				tell(eval('return ' . hear() . ';'));
			} catch (RedisLock\Session\SessionBusyException) {
				tell('busy');
			}
		}
		PHP, $server->dsn(), ['session.use_strict_mode' => '1']);
}

function check_session(Version $one, Version $two): void
{
	$what = "$one->name, then $two->name";
	$server = RedisServer::start();
	$redis = $server->connect();
	[$first, $second, $third] = array_map(fn ($version) => request($version, $server), [$one, $two, $one]);
	$waits = fn () => (int) $redis->info('clients')['blocked_clients'] === 1;

	same('', $first->ask('$session->read("id")'), "$what: a new session");
	$second->tell('$session->read("id")');
	wait_until($waits, "$what: the second request waits");
	same('busy', $third->ask('$session->read("id")'), "$what: it counts as the one waiter");
	same(true, $first->ask('$session->write("id", "cart") && $session->close()'), "$what: saved");
	same('cart', $second->hear(), "$what: the second reads what the first has saved");

	$first->tell('$session->validateId("id") ? $session->read("id") : null');
	wait_until($waits, "$what: the first waits in turn");
	same(true, $second->ask('$session->destroy("id") && $session->close()'), "$what: a logout");
	same('cart', $first->hear(), "$what: the waiter sees the mark of the logout");
	same(true, $first->ask('$session->write("id", "cart") && $session->close()'), "$what: it ends");
	same(null, $redis->must('GET', 'id'), "$what: and has not brought the session back");
}

check_session(Version::lastRelease(), Version::current());
check_session(Version::current(), Version::lastRelease());
finish();
