--TEST--
What a scheduler is given, where it is not asked, and what happens if it fails or is missing
--EXTENSIONS--
redislock
--FILE--
<?php

require __DIR__ . '/loop.inc';

/** The test resumes each fiber itself, and owns the only reference to it. */
final class Manual implements RedisLock\Scheduler
{
	public array $waits = [];
	public array $woken = [];
	public bool $wakeFails = false;

	public function wait(int $id, array $read, array $write, float $seconds): bool
	{
		$this->waits[$id] = $read;
		return Fiber::getCurrent() !== null && Fiber::suspend() === null;
	}

	public function wake(int $id): void
	{
		$this->woken[] = $this->wakeFails ? throw new DomainException('no wake-up') : $id;
	}
}

function started(Closure $work): Fiber
{
	$fiber = new Fiber($work);
	$fiber->start();
	return $fiber;
}

function finish(Fiber $fiber): mixed
{
	while (!$fiber->isTerminated()) {
		usleep(1000);
		$fiber->resume();
	}
	return $fiber->getReturn();
}

$client = patient_client(shared_dsn());
$lock = fn () => $client->lock('job', LEASE);
$serve = fn () => $lock()->synchronized(fn () => 'served', WAIT);
$holder = hold($lock());

foreach ([$lock(), $client->semaphore('job', 2), $client->locks(['a', 'job'])] as $each) {
	$call = fn () => started(fn () => $each->synchronized(fn () => null, 0.01));
	throws(RedisLock\NotAcquiredException::class, $call, 'the remedy', 'another fiber', 'RedisLock::setScheduler()');
}
throws(TypeError::class, fn () => RedisLock::setScheduler(new stdClass()), 'no scheduler', 'RedisLock\Scheduler');

RedisLock::setScheduler($scheduler = new Manual());
finish(started(fn () => [$lock()->acquire(), hold($client->lock('free', LEASE))->release(), $holder->renew()]));
same([], $scheduler->waits, 'only a wait for a held lock suspends');
same(null, $lock()->acquire(0.02), 'a call blocks if the scheduler declines');

$shared = $lock();
$first = started(function () use ($shared, $lock) {
	try {
		$shared->acquire(WAIT);
	} finally {
		same(null, $lock()->acquire(0.02), 'a fiber that is being destroyed blocks');
	}
});
[$stream] = end($scheduler->waits);
same([false, false], [fwrite($stream, "PING\r\n"), fread($stream, 1)], 'the stream can only be watched');
throws(RedisLock\RedisLockError::class, fn () => $shared->acquire(), 'one object in two fibers', 'another fiber');
$second = started($serve);
$third = started($serve);
same([], end($scheduler->waits), 'a fiber in line has no connection');
unset($second);
same([], $scheduler->woken, 'destroying a fiber in the middle wakes nobody');
unset($first);
same([array_key_last($scheduler->waits)], $scheduler->woken, 'destroying the first one wakes the next');
same(false, is_resource($stream), 'the stream ends with its wait');
$third->resume();
fclose(end($scheduler->waits)[0]);
$holder->release();
same('served', finish($third), 'closing a stream does no harm');

hold($holder);
finish(started(function () use ($lock) {
	new class ($lock()) {
		public function __construct(private RedisLock $lock)
		{
		}

		public function __destruct()
		{
			same(null, $this->lock->acquire(0.02), 'a wait in a destructor');
		}
	};
}));

[$first, $second] = [started(fn () => $shared->acquire(WAIT)), started($serve)];
$scheduler->wakeFails = true;
$holder->release();
throws(DomainException::class, fn () => finish($first), 'wake() throws');
same([false, 'served'], [$shared->isHeld(), finish($second)], 'the caller that gets the exception holds nothing');

RedisLock::setScheduler($scheduler = new Manual());
hold($holder);
[$first, $second] = [started($serve), started($serve)];
RedisLock::setScheduler(null);
$holder->release();
same(['served', 'served'], [finish($first), finish($second)], 'waits outlive their scheduler');
same(1, count($scheduler->woken), 'which still wakes them');
hold($holder);
check(started(fn () => $lock()->acquire(0.02))->isTerminated(), 'later waits block');
done();
--EXPECT--
20 checks passed
