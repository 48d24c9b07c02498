--TEST--
A login that changes: asked for when a connection is made, and only then
--EXTENSIONS--
redislock
posix
pcntl
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

$server = RedisServer::start(tcp: true);
$redis = $server->connect();
$allow = fn (string $user, string $password) => $redis->must('ACL', 'SETUSER', $user, 'reset', 'on', ">$password", '~*', '+@all');
$allow('app', 'first');
$asked = 0;
$password = 'first';
/** Counts, and returns what $password is then. */
$login = function () use (&$asked, &$password) {
	$asked++;
	return $password instanceof Closure ? $password() : $password;
};
$client = fn (?callable $login, string $user = 'app', ...$settings) => new RedisLock\Client($server->tcpDsn($user), prefix(), ...$settings, login: $login);
$who = function () use ($redis): array {
	preg_match_all('/ user=(?!default)(\w+)/', $redis->must('CLIENT', 'LIST'), $found);
	sort($found[1]);
	return $found[1];
};
$disconnect = fn (string $user = 'app') => $redis->must('CLIENT', 'KILL', 'USER', $user);

// When.
$locks = $client($login);
$lock = $locks->lock('job');
same(0, $asked, 'not for an object');
check($lock->acquire() > 0 && $lock->renew() && $lock->release(), 'it works');
$client($login)->inspect('job');
same([1, ['app']], [$asked, $who()], 'once for a connection, which later clients use as well');
$allow('app', 'second');
check($lock->acquire() > 0 && $lock->release(), 'the password is another one: the connection stays');
same(1, $asked, 'and nobody asks');
$disconnect();
$password = 'second';
check($lock->acquire() > 0 && $lock->release(), 'the connection was closed: with the new password');
same(2, $asked, 'asked once more');
throws(RedisLock\ConnectionException::class, fn () => (new RedisLock\Client('redis://app@127.0.0.1:' . free_port(), login: $login))->lock('job')->acquire(), 'nobody there');
// The polyfill asks before it connects.
same(on_polyfill() ? 3 : 2, $asked, 'not for a server that is not there');

// What: user and password. Another user needs another DSN.
$allow('other', 'third');
$password = ['other', 'third'];
check(acquire_briefly($client($login, 'label')->lock('job')) > 0, 'user and password');
same(['app', 'other'], $who(), 'that user logs in');
$disconnect('other');

if (on_polyfill()) {
	// Also drop the closed connections, because phpredis would open them again with their last password.
	$disconnect = function () use ($disconnect): void {
		$disconnect();
		(new ReflectionClass(RedisLock\Polyfill\Server::class))->setStaticPropertyValue('idle', []);
	};
}

// Refused: it may have changed just then. The polyfill does not ask a second time.
$tries = on_polyfill() ? 1 : 2;
$password = function () use (&$password) {
	$password = 'second';
	return 'first';
};
$disconnect();
$asked = 0;
foreach (on_polyfill() ? [] : ['', '/3'] as $database) {
	$lock = (new RedisLock\Client($server->tcpDsn('app', $database), prefix(), login: $login))->lock("refused$database");
	check($lock->acquire() > 0 && $lock->release(), "asked again$database");
	same(2, $asked, "once$database");
	$asked = 0;
	$password = function () use (&$asked) {
		return $asked === 1 ? 'first' : 'second';
	};
}
$disconnect();
$asked = 0;
$password = 'first';
server_error('WRONGPASS', fn () => $lock->acquire(), 'wrong both times');
same([$tries, []], [$asked, $who()], 'and no third time, no connection');
server_error('WRONGPASS', fn () => $client($login)->lock('job')->acquire(5.0), 'nor is it waited for');
same(2 * $tries, $asked, 'each call asks again');

// It throws, and returns nonsense.
$password = fn () => throw new DomainException('no token');
$lock = $client($login)->lock('throws');
foreach (['acquire' => [1.0], 'attach' => ['token'], 'synchronized' => [fn () => 1]] as $method => $arguments) {
	throws(DomainException::class, fn () => $lock->$method(...$arguments), "$method(): what it throws arrives", 'no token');
}
same([false, []], [$lock->isHeld(), $who()], 'nothing is left of that');
foreach ([null, 7, '', [], ['app'], ['app', 'second', 'x'], ['user' => 'app', 'password' => 'second'], ['app', null], new stdClass(), true] as $nonsense) {
	$password = $nonsense;
	throws(TypeError::class, fn () => $lock->acquire(), 'nonsense: ' . get_debug_type($nonsense), 'must return the password, or an array containing the user and password');
}
$password = 'second';
check($lock->acquire() > 0, 'then it works');
$disconnect();
$password = fn () => throw new DomainException('no token');
throws(DomainException::class, fn () => $lock->release(), 'release()');
$password = 'second';
same(true, $lock->release(), 'can be tried again');

// Its time is not the server's.
$password = fn () => usleep(2_000_000) ?? 'second';
$disconnect();
$lock = $client($login, 'app', timeout: 0.5, connectTimeout: 0.5)->lock('slow');
check($lock->acquire() > 0, 'it takes four times as long as the server may');

// It uses locks: others, and those that need this very login.
$password = fn () => $client(fn () => 'third', 'other')->lock('inner')->synchronized(fn () => 'second');
$disconnect();
same(true, $lock->release(), 'another lock under the login');
// In the polyfill, this recursion has no end.
if (!on_polyfill()) {
	$password = fn () => $lock->acquire() ? 'second' : 'first';
	$disconnect();
	throws(RedisLock\RedisLockError::class, fn () => $client($login)->lock('job')->acquire(), 'a login that needs itself', 'needs the same callback');
}

// It suspends its fiber, and others go on.
$password = fn () => Fiber::suspend() ?? 'second';
$disconnect();
$fiber = new Fiber(fn () => acquire_briefly($client($login)->lock('fiber')));
$fiber->start();
check($client(fn () => 'second')->lock('job')->synchronized(fn () => true), 'another login meanwhile');
$fiber->resume();
check($fiber->getReturn() > 0, 'and then the lock');

// A wait needs two connections.
$password = 'second';
$disconnect();
$asked = 0;
$holder = $client($login)->lock('queue', 30.0);
$holder->acquire();
same(null, $client($login)->lock('queue')->acquire(1.5), 'held by somebody else');
same(2, $asked, 'asked for both');
$password = fn () => usleep(300_000) ?? throw new DomainException('no token');
throws(DomainException::class, fn () => $client($login)->lock('queue')->acquire(5.0), 'it throws during the wait');
$password = 'second';
same(true, $holder->release(), 'given back');
$next = $client($login)->lock('queue');
check($next->acquire(5.0) > 0, 'nothing is left of that waiter');
$next->release();

// A forked child makes connections of its own; also one that is born in the login.
$asked = 0;
$child = pcntl_fork();
if ($child === 0) {
	$works = $next->acquire() > 0 && $next->release() && $asked === 1;
	posix_kill(getmypid(), $works ? SIGKILL : SIGTERM);
}
pcntl_waitpid($child, $status);
same(SIGKILL, pcntl_wtermsig($status), 'a child asks for itself');
check($next->acquire() > 0 && $next->release() && $asked === 0, 'its parent does not');
$disconnect();
$parent = getmypid();
$password = function () use (&$child, $client) {
	$child = pcntl_fork();
	if ($child === 0) {
		$other = $client(fn () => 'third', 'other');
		$other->inspect('job');
		// The polyfill only notices the fork after the child has sent the command too, so let the parent go first.
		if (on_polyfill()) {
			wait_until(fn () => $other->inspect('queue')['held'], 'the parent has the lock');
		}
	}
	return 'second';
};
try {
	$fence = $next->acquire();
} catch (RedisLock\ConnectionException) {
	$fence = null;
}
if (getmypid() !== $parent) {
	$password = 'second';
	wait_until(fn () => $client(fn () => 'third', 'other')->inspect('queue')['held'], 'the parent has the lock');
	posix_kill(getmypid(), $fence === null && !$next->isHeld() && $next->acquire() === null ? SIGKILL : SIGTERM);
}
pcntl_waitpid($child, $status);
same([true, SIGKILL], [$fence > 0, pcntl_wtermsig($status)], 'born in the login: the lock is the parent\'s');
same(true, $next->release(), 'who gives it back');

// A cycle through the client and its lock is collected, and the lock given back.
// The polyfill keeps the callback in a WeakMap, whose cycles PHP 8.2 does not collect.
if (!on_polyfill()) {
	$service = new class { public $client, $lock; };
	$service->client = $client(function () use ($service) { return isset($service->client) ? 'second' : 'first'; });
	$service->lock = $service->client->lock('cycle', 60.0);
	check($service->lock->acquire() > 0, 'a service that logs in itself');
	$weak = WeakReference::create($service);
	unset($service);
	gc_collect_cycles();
	same(null, $weak->get(), 'is collected');
	wait_until_free('cycle', $redis);
}

// Any callable, and no other thing.
function named(): string { return 'second'; }
final class Tokens
{
	public static function make(): string { return 'second'; }
	public function __call(string $name, array $arguments): string { return 'second'; }
	public function client(Closure $client): RedisLock\Client { return $client([$this, 'hidden']); }
	private function hidden(): string { return 'second'; }
}
foreach (['named', 'Tokens::make', [new Tokens(), 'magic'], [new Tokens(), 'hidden'], named(...)] as $i => $callable) {
	$disconnect();
	check($client($callable)->lock('job')->synchronized(fn () => true), "callable $i");
}
throws(TypeError::class, fn () => new RedisLock\Client($server->tcpDsn('app'), login: 'no such function'), 'not callable', '#7 ($login)');
foreach (['', 'app:secret', ':secret', 'app:', ':'] as $credentials) {
	$thrown = throws(ValueError::class, fn () => new RedisLock\Client($server->tcpDsn($credentials), login: $login), "a DSN with \"$credentials\"", 'redis://user@host');
	check(!str_contains($thrown->getMessage(), 'secret'), 'without what it has');
}
// A dump of the polyfill's client shows nothing.
if (!on_polyfill()) {
	check(str_contains(print_r(new RedisLock\Client($server->tcpDsn('app')), true), '//:***@'), 'without a login, one word is the password');
}

// Where no PHP code can run any more, a release has the connections that are there.
$code = <<<'PHP'
	[$dsn, $closes] = unserialize(getenv('TEST_ARGUMENT'));
	$login = function () { echo 'asked '; return 'second'; };
	$lock = (new RedisLock\Client($dsn, prefix(), login: $login))->lock('end', 2.0);
	echo $lock->acquire() > 0 ? 'held ' : 'not held ';
	if ($closes) {
		(new RespConnection('unix://' . $closes))->must('CLIENT', 'KILL', 'USER', 'app');
	}
	PHP;
foreach ([false, true] as $closes) {
	$ended = run_php($code, [], ['TEST_ARGUMENT' => serialize([$server->tcpDsn('app'), $closes ? $server->socket : ''])]);
	same(['output' => 'asked held ', 'status' => 0], $ended, 'the end of a process');
	// For the polyfill, phpredis logs in again with its last password.
	$stays = $closes && !on_polyfill();
	same($stays ? 1 : 0, $stays ? $redis->must('EXISTS', lock_key('end')) : (int) !is_free('end', $redis), $stays ? 'without a connection the lease ends the lock' : 'the lock is free');
}
wait_until_free('end', $redis);
foreach (['exit(3)' => 3, 'str_repeat("x", 1 << 28)' => 255] as $end => $status) {
	$ended = run_php('$dsn = getenv("TEST_ARGUMENT"); $lock = (new RedisLock\Client($dsn, prefix(), login: function () { ' . $end . '; }))->lock("end"); $lock->acquire(); echo "went on";', ['display_errors' => '0', 'log_errors' => '0'], ['TEST_ARGUMENT' => $server->tcpDsn('app')]);
	same(['output' => '', 'status' => $status], $ended, "$end in the login ends the script");
}
done();
?>
--EXPECTREGEX--
(77|polyfill: 69) checks passed
