--TEST--
Processes whose locks renew themselves: forks, exec, every kind of end. Nothing is left beyond one lease
--EXTENSIONS--
redislock
pcntl
posix
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php
require __DIR__ . '/kept.inc';
require __DIR__ . '/../include/timed.inc';

$client = client();
$parent = $client->lock('parent', 4.5, renewFor: 3600.0);
$fence = $parent->acquire();
wait_until(fn () => RedisLock::stats()['renewed'] > 0, 'the thread is at work');

/** Runs in a forked child. Returns what it returned. */
function child(callable $work, bool $exits = false): mixed
{
	[$ours, $theirs] = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0);
	$pid = pcntl_fork();
	if ($pid === 0) {
		fwrite($theirs, serialize($work()));
		$exits ? exit(0) : posix_kill(posix_getpid(), SIGKILL);
	}
	fclose($theirs);
	stream_set_timeout($ours, 60);
	$said = stream_get_contents($ours);
	posix_kill($pid, SIGKILL);
	pcntl_waitpid($pid, $status);
	return unserialize($said);
}

// A child has no thread and no lock of its parent. It can keep locks of its own, which takes a thread of its own.
$seen = child(function () use ($client, $parent) {
	$seen = [threads(), $parent->isHeld()];
	$locks = array_map(fn (int $i) => $client->lock("child $i", 1.0, renewFor: 3600.0), range(1, 5));
	foreach ($locks as $lock) {
		$lock->acquire();
		usleep(20_000);   // the thread sleeps in between, and is woken up
	}
	usleep(1_500_000);
	return [...$seen, count(array_filter($locks, fn (RedisLock $lock) => $lock->isHeld())), threads()];
});
same([1, false, 5, 2], $seen, 'a child owns nothing, and keeps its own locks');
same(true, child(fn () => true, exits: true), 'a child that ends as scripts do');
same([true, $fence], [$parent->isHeld(), $parent->fence()], 'the parent is undisturbed');

// A fork inside the callback. The child goes on in it, and is not told of what it never owned.
$seen = child(function () use ($client, $parent) {
	$lock = $client->lock('own', 0.3, renewFor: 3600.0);
	throws(RedisLock\LostException::class, fn () => $lock->synchronized(function () use ($lock) { lose($lock); work(10.0); }, grace: 0.0), 'a child is told of its own');
	return 'went on';
});
same('went on', $parent->guard(fn () => $seen, grace: 0.0), 'the child heard of its own lock, and went on');
$inside = $parent->guard(fn () => child(function () { work(0.1); return 'finished'; }), grace: 0.0);
same('finished', $inside, 'a child that was forked in a callback finishes it');

// Many forks while the thread is busy, and its connection breaks: no child hangs, whatever it uses.
$server = RedisServer::start();
$look = $server->connect();
$look->must('ACL', 'SETUSER', 'parent', 'on', '>x', '~*', '+@all');
$busy = array_map(fn (int $i) => (new RedisLock\Client($server->dsn('parent:x'), prefix()))->lock("busy $i", 2.0, renewFor: 3600.0), range(1, 100));
array_map(fn (RedisLock $lock) => $lock->acquire(), $busy);
$children = [];
for ($i = 0; $i < 60; $i++) {
	$i % 10 === 0 && $look->must('CLIENT', 'KILL', 'USER', 'parent');
	usleep(random_int(0, 3000));
	$children[] = $pid = pcntl_fork();
	if ($pid === 0) {
		$lock = (new RedisLock\Client($server->dsn(), prefix(), timeout: 10.0))->lock("forked $i", 30.0, renewFor: 3600.0);
		$fine = $lock->acquire(5.0) !== null && $lock->release() && !$busy[0]->isHeld();
		posix_kill(posix_getpid(), $fine ? SIGKILL : SIGTERM);
	}
}
$ends = array_map(function (int $pid) {
	$end = hrtime(true) + 30e9;
	while (pcntl_waitpid($pid, $status, WNOHANG) === 0) {
		if (hrtime(true) > $end) {
			posix_kill($pid, SIGKILL);
			pcntl_waitpid($pid, $status);
			return 'hung';
		}
		usleep(1000);
	}
	return pcntl_wtermsig($status);
}, $children);
same([SIGKILL => 60], array_count_values($ends), 'all children came to their end');
same(100, count(array_filter($busy, fn (RedisLock $lock) => $lock->isHeld())), 'the parent has all its locks');
unset($busy);

// How a process can end. What it held is free after one lease, and at once if PHP had time to say so.
$ends = [
	'exit' => ['exit(0);', true, 0],
	'the end of the script in a callback' => ['$lock->guard(fn () => exit(0), grace: 0.0);', true, 0],
	'an exception' => ['ini_set("display_errors", "0"); $lock->guard(fn () => throw new Exception(), grace: 0.0);', true, 255],
	'a fatal error in a callback' => ['ini_set("display_errors", "0"); ini_set("memory_limit", "16M"); $lock->guard(fn () => str_repeat("x", 100_000_000), grace: 0.0);', true, 255],
	'a time limit in a callback' => ['ini_set("display_errors", "0"); set_time_limit(1); $lock->guard(function () { while (true); }, grace: 0.0);', true, 255],
	'a fatal error while a fiber holds it' => ['ini_set("display_errors", "0"); $fiber = new Fiber(fn () => $lock->guard(fn () => Fiber::suspend(), grace: 0.0)); $fiber->start();'
		. 'register_shutdown_function(fn () => work(0.1)); ini_set("memory_limit", "16M"); str_repeat("x", 100_000_000);', true, 255],
	'kill -9' => ['posix_kill(getmypid(), SIGKILL);', false, 128 + SIGKILL],
	'exec' => ['pcntl_exec("/bin/sleep", ["1.5"]);', false, 0],
];
if (getenv('TEST_ASAN')) {
	// There is no memory limit then, and the leaks of a fatal error are PHP's. LeakSanitizer also crashes if it looks at a
	// thread that is just ending.
	unset($ends['a fatal error in a callback'], $ends['a fatal error while a fiber holds it']);
	putenv('ASAN_OPTIONS=' . getenv('ASAN_OPTIONS') . ':detect_leaks=0');
}
$workers = [];
foreach ($ends as $how => [$code]) {
	$workers[$how] = new Worker('require_once ' . var_export(__DIR__ . '/kept.inc', true) . ';
		$lock = client()->lock($argument, 2.0, renewFor: 3600.0); $lock->acquire(); usleep(1_000_000);
		tell((int) redis()->expiresAt(lock_key($argument))); hear(); ' . $code, "end by $how");
}
foreach ($ends as $how => [$code, $released, $status]) {
	$workers[$how]->hear();
	$workers[$how]->tell('end');
	['output' => $output, 'status' => $seen] = $workers[$how]->end();
	same(["", $status], [$output, $seen], "$how: it ends");
	if ($released) {
		// Nobody waited for the release. The server reads it in the same pass as this, at the latest.
		redis()->must('PING');
		same(true, is_free("end by $how"), "$how: given back at once");
	} else {
		between(-2, 2000, redis()->must('PTTL', lock_key("end by $how")), "$how: at most one lease is left");
		wait_until_free("end by $how", seconds: 5.0);
	}
}

// The thread waits for a server that hangs: the process ends all the same.
$server = RedisServer::start();
$worker = new Worker('$lock = (new RedisLock\Client($argument, prefix(), timeout: 10.0))->lock("hung", 1.5, false, 3600.0);
	$lock->acquire(); tell(1); hear();', $server->dsn());
$worker->hear();
$server->signal('STOP');
usleep(800_000);
$begun = hrtime(true);
same(['output' => '', 'status' => 0], $worker->end(), 'it ends');
lasts(0, 8, (hrtime(true) - $begun) / 1e9, 'without waiting for a server that hangs');
$server->signal('CONT');
same(true, $parent->release(), 'the first lock of this test was kept all the time');
done();
?>
--EXPECTREGEX--
(26|22) checks passed
