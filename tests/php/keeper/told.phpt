--TEST--
A callback whose lock is lost gets a LostException between two of its own steps, whatever it is at; what cleans up is let finish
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

// The loss must be seen between a third and four fifths of it. Later the exception says that the lease is about to end.
const LEASE = 1.5;

/** Code that only an exception ends. A test that does not work ends it after a while. */
function forever(): never
{
	work(20.0);
	throw new LogicException('nothing came');
}

function recursive(int $n): int
{
	return $n < 2 ? $n : recursive($n - 1) + recursive($n - 2);
}

/** opcache sees that a throw never goes on, and leaves out what would follow. It does not see that here. */
function fails(): void
{
	getenv('TEST_PREFIX') && throw new DomainException('x');
}

final class Cleaner
{
	public function __construct(private Closure $clean)
	{
	}

	public function __destruct()
	{
		($this->clean)();
	}
}

$client = client();
$log = [];
$say = function (string $what) use (&$log) {
	$log[] = $what;
};
$slow = function () {
	usleep(1000);
	return str_repeat('x', 50);
};
// Each loses its lock at its beginning, or where it says so.
$cases = [
	'an empty loop' => [function () { while (true); }],
	'recursion' => [fn () => recursive(60)],
	'a generator' => [function () {
		foreach ((function () { while (true) { yield 1; } })() as $_);
	}],
	'callbacks of sort' => [function () {
		$numbers = range(1, 1000);
		usort($numbers, function ($a, $b) { work(0.001); return $a <=> $b; });
	}],
	'callbacks of array_map' => [fn () => array_map(fn () => work(0.001), range(1, 10000))],
	'results of slow functions' => [function () use ($slow) { while (true) { $x = $slow(); } }],
	'arguments from slow functions' => [function () use ($slow) { while (true) { strlen(implode('', [trim($slow()), $slow()])); } }],
	'results of slow functions in a generator' => [function () use ($slow) {
		foreach ((function () use ($slow) { while (true) { $x = $slow(); yield $x; } })() as $_);
	}],
	'a wait for another lock' => [fn () => client()->lock('other')->acquire(60.0)],
	'finally' => [function (Closure $lose) use ($say) {
		try {
			$say('tried');
		} finally {
			$lose();
			$say('finished');
		}
		forever();
	}, 'tried', 'finished'],
	'finally because of an exception' => [function (Closure $lose) use ($say) {
		try {
			try {
				fails();
			} finally {
				$lose();
				$say('finished');
			}
		} catch (DomainException) {
			$say('caught');
		}
		forever();
	}, 'finished', 'caught'],
	'catch' => [function (Closure $lose) use ($say) {
		try {
			fails();
		} catch (DomainException) {
			$lose();
			$say('caught');
		}
		forever();
	}, 'caught'],
	'catch behind a return' => [function (Closure $lose) use ($say) {
		$job = function (int $i) use ($lose, $say) {
			try {
				return intdiv(1, $i);
			} catch (DivisionByZeroError) {
				$lose();
				$say('caught');
			}
		};
		$job(0);
		forever();
	}, 'caught'],
	'catch in a loop' => [function (Closure $lose) use ($say) {
		foreach ([0, 1] as $i) {
			try {
				intdiv(1, $i);
				continue;
			} catch (DivisionByZeroError) {
				$lose();
				$say('caught');
			}
		}
		forever();
	}, 'caught'],
	'a second way behind a catch' => [function (Closure $lose) use ($say) {
		try {
			return fails() ?? 'the first way';
		} catch (DomainException) {
			$lose();
			$say('caught');
		}
		forever();
	}, 'caught'],
	'a destructor' => [function (Closure $lose) use ($say) {
		$object = new Cleaner(function () use ($lose, $say) { $lose(); $say('destroyed'); });
		unset($object);
		forever();
	}, 'destroyed'],
	'a signal handler' => [function (Closure $lose) use ($say) {
		pcntl_signal(SIGUSR1, function () use ($lose, $say) { $lose(); $say('handled'); });
		posix_kill(posix_getpid(), SIGUSR1);
		forever();
	}, 'handled'],
	'a fiber of the callback' => [function (Closure $lose) use ($say) {
		$fiber = new Fiber(function () use ($lose, $say) { $lose(); Fiber::suspend(); $say('resumed'); });
		try {
			$fiber->start();
			work(1.0);
		} finally {
			$fiber->resume();
		}
	}, 'resumed'],
	'guard() inside' => [function (Closure $lose, RedisLock $lock) use ($say) {
		$lock->guard(fn () => $say('guarded'), grace: 0.0);
		$lock->guard(function () use ($lose) { $lose(); forever(); }, grace: 0.0);
	}, 'guarded'],
	'behind guard()' => [function (Closure $lose, RedisLock $lock) use ($say) {
		$lock->guard(fn () => $say('guarded'), grace: 0.0);
		$lose();
		forever();
	}, 'guarded'],
	'acquired anew inside' => [function (Closure $lose, RedisLock $lock) {
		$lock->release();
		$lock->acquire(5.0);
		$lose();
		forever();
	}],
];
pcntl_async_signals(true);
$other = $client->lock('other', 600.0);
$other->acquire();
$method = 'guard';
foreach ($cases as $name => $case) {
	[$callback, $expected] = [array_shift($case), $case];
	$loses = (new ReflectionFunction($callback))->getNumberOfParameters() > 0;
	$method = $method === 'guard' ? 'synchronized' : 'guard';
	$log = [];
	$lock = $client->lock('job', LEASE, renewFor: 600.0);
	$method === 'guard' && $lock->acquire();
	$run = function () use ($callback, $lock, $loses) {
		// Sleep until shortly before the renewal, instead of spinning.
		usleep((int) ((LEASE / 3 - 0.1) * 1e6));
		if ($loses) {
			return $callback(fn () => lose($lock), $lock);
		}
		take_away('job');
		return $callback();
	};
	throws(RedisLock\LostException::class, unwrapped(fn () => $lock->$method($run, grace: 0.0)), "$method(), $name", 'Lock "job": the lock has been lost, and another process may now hold it');
	same($expected, $log, "$method(), $name: what was let finish");
	same(false, $lock->isHeld(), "$method(), $name: lost");
	unset($lock, $run);
}

// Only the fiber that holds the lock hears of it.
$lock = $client->lock('job', LEASE, renewFor: 600.0);
$told = [];
$fiber = function (string $who, callable $work) use (&$told) {
	return new Fiber(function () use ($who, $work, &$told) {
		try {
			$work();
		} catch (RedisLock\LostException) {
			$told[] = $who;
		}
	});
};
$job = function () {
	while (true) {
		work(0.001);
		Fiber::suspend();
	}
};
$owner = $fiber('owner', fn () => $lock->synchronized($job, grace: 0.0));
$stranger = $fiber('stranger', $job);
$owner->start();
$stranger->start();
take_away('job');
while (!$owner->isTerminated()) {
	work(0.02);
	$stranger->resume();
	$owner->resume();
}
same(['owner'], $told, 'told in the fiber of the lock, and in no other');

// Two locks are lost: the outer job is what ends.
$outer = $client->lock('outer', LEASE, renewFor: 600.0);
$inner = $client->lock('inner', LEASE, renewFor: 600.0);
throws(RedisLock\LostException::class, unwrapped(fn () => $outer->synchronized(fn () => $inner->synchronized(function () use ($outer, $inner) {
	try {
		$outer->fence();
	} finally {
		take_away('inner', 'outer');
		while ($outer->isHeld() || $inner->isHeld());
		work(0.03);
	}
	forever();
}, grace: 0.0), grace: 0.0)), 'both are lost', 'Lock "outer"');

// Who catches it and goes on has a second to undo things, and then hears it again and again.
$times = [];
$job = function () use (&$times, &$untold) {
	$untold = hrtime(true) / 1e9;
	while (count($times) < 4) {
		try {
			if ($times === []) {
				take_away('job');
				// The second begins with the throw: after the last of these moments, and before the catch block.
				for ($end = $untold + 20; $untold < $end; $untold = hrtime(true) / 1e9);
			}
			forever();
		} catch (RedisLock\LostException) {
			$times[] = hrtime(true) / 1e9;
		}
	}
};
throws(RedisLock\LostException::class, fn () => $client->lock('job', LEASE, renewFor: 600.0)->synchronized($job, grace: 0.0), 'and the end says it, too', 'the lock was lost before the callback returned');
lasts(1.0, 5.0, $times[1] - $untold, 'a second for undoing');
lasts(0.0, 1.0, $times[3] - $times[1], 'then at once');
done();
?>
--EXPECT--
68 checks passed
