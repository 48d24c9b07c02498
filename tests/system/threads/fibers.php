<?php

/* Each thread has its own scheduler and line for one shared lock. Some requests end while their fibers wait. */

declare(strict_types=1);

require __DIR__ . '/../../php/fibers/plain_loop.inc';

$client = new RedisLock\Client(connectTimeout: 60.0, timeout: 60.0);
$order = new ArrayObject();
RedisLock::setScheduler(TestLoop::scheduler());
TestLoop::run(function () use ($client, $order) {
	foreach (range(1, 5) as $i) {
		TestLoop::spawn(fn () => $client->lock('fibers', 600.0)->synchronized(function (int $fence) use ($order, $i) {
			section_enter($fence);
			TestLoop::pause(0.001);
			$order[] = $i;
			section_leave();
		}, 120.0));
	}
});
if ((array) $order !== range(1, 5)) {
	throw new Exception('out of order');
}

$own = fn () => $client->lock('fibers' . thread_number(), 600.0);
$holder = $own();
$holder->acquire(120.0) ?? throw new Exception('the request before did not give it back');
TestLoop::spawn(fn () => ($waiter = $own())->acquire(120.0));
TestLoop::spawn(fn () => ($waiter = $own())->acquire(120.0));
reached();
if (request_number() % 2 === 1) {
	ini_set('display_errors', '0');
	eval('function twice() {} function twice() {}');
}
