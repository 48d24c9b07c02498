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
	'$client->lock("a")->synchronized(fn () => new ArrayIterator([7]))' => 0,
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

$worker = new Worker(<<<'PHP'
	tell([...(new RedisLock\Client($argument, timeout: 10.0))->lock('a')->synchronized(fn () => yield 7)]);
	PHP, $server->dsn(), ['disable_functions' => 'error_log', 'error_log' => '/dev/null']);
same([7], $worker->hear(), 'on a host that has disabled error_log()');
done();
--EXPECT--
15 checks passed
