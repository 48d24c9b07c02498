--TEST--
A callback that returns a generator is logged once, without a warning or an exception
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/process.inc';

$calls = [
	'$client->lock("a")->synchronized($generator)' => 1,
	'$client->lock("a")->synchronizedRead(fn () => $generator())' => 1,
	'$client->semaphore("a", 2)->synchronized($generator)' => 1,
	'$client->locks(["a", "b"])->synchronized($generator)' => 1,
	'$held->guard($generator)' => 1,
	'$client->lock("a")->synchronized(fn () => [...$generator()])' => 0,
];
$server = RedisServer::start();
foreach ($calls as $call => $lines) {
	$log = tempnam(sys_get_temp_dir(), 'redislock-log');
	$worker = new Worker(<<<PHP
		set_error_handler(fn (int \$level, string \$text) => throw new ErrorException(\$text));
		\$client = new RedisLock\Client(\$argument, uniqid(), timeout: 10.0);
		(\$held = \$client->lock('held'))->acquire();
		\$generator = fn () => yield 7;
		tell([...$call, ...$call]);
		PHP, $server->dsn(), ['error_log' => $log]);
	same([7, 7], $worker->hear(), "$call: the result");
	same($lines, substr_count(file_get_contents($log), 'returned a generator'), "$call: the log");
	unlink($log);
}
done();
--EXPECT--
12 checks passed
