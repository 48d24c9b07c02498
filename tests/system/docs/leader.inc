<?php
/* The leader of examples/leader.php when it has a rival, loses its lock, hangs or cannot reach Redis. */
declare(strict_types=1);

same('finished', lead(function () {
	same('standby', lead(fn () => throw new LogicException('two leaders'), pause: 0.0), 'a second worker');
	return false;
}), 'the leader shuts down');

same('lost', lead(fn () => (new RedisLock\Client())->forceRelease('leader')), 'no step follows a loss');

$fences = [];
same('lost', lead(function ($first) use (&$fences) {
	$step = function ($second) use ($first, &$fences) {
		$fences[] = $second <=> $first;
		return false;
	};
	wait_until(fn () => lead($step, pause: 0.0) === 'finished', 'the lease ends');
	return true;
}, lease: 3.0), 'a leader hangs');
same([1], $fences, 'the waiting worker takes over with a larger fence');

require __DIR__ . '/../../php/include/process.inc';

$server = RedisServer::start(['appendonly' => 'yes']);
$log = "$server->dir/leader.log";
preg_match_all('/^function .*?^}/ms', BLOCK, $functions);
$leadsIntoOutage = function (string $step, float $lease) use ($server, $log, $functions): array {
	file_put_contents($log, '');
	$leader = new Worker(
		implode("\n", $functions[0]) . "tell(lead(function (\$fence) { tell(\$fence); $step }, 0.0, $lease));",
		settings: ['redislock.servers' => $server->dsn(), 'redislock.timeout' => '30', 'error_log' => $log],
	);
	$fence = $leader->hear();
	$server->shutDown();
	$leader->tell(true);
	wait_until(fn () => file_get_contents($log) !== '', 'the leader notices the outage');
	return [$leader, $fence];
};

[$leader, $fence] = $leadsIntoOutage('return hear();', 3600.0);
check(!$leader->hasSpoken(), 'no step while Redis is away');
$server->boot();
same($fence, $leader->hear(), 'after a restart, the leader goes on with the same lock');
$leader->end();
$server->client('redislock:')->forceRelease('leader');

[$leader] = $leadsIntoOutage('hear(); return (new RedisLock("row"))->synchronized(fn () => true);', 3600.0);
wait_until(fn () => $leader->hasSpoken() || count(file($log)) > 1, 'the leader retries or gives up');
$server->boot();
same('lost', $leader->hear(), 'a leader whose step has failed steps down');
$leader->end();
same(false, $server->client('redislock:')->forceRelease('leader'), 'and leaves no lock for the others to wait for');

[$leader] = $leadsIntoOutage('return hear();', 2.0);
same('lost', $leader->hear(), 'an outage outlasts the lease');

// The whole example, with steps that go on until a signal comes.
$server->boot();
$client = $server->client('redislock:');
$client->forceRelease('leader');
$program = strtr(BLOCK, [
	'declare(strict_types=1);' => '',
	'$lease = 30.0' => '$lease = 3600.0',
	'return --$steps > 0;' => 'tell("step"); hear(); tell("done"); return true;',
	"return 'standby';" => "tell(RedisLock::stats()['timed_out']); return 'standby';",
]);
$start = fn () => new Worker($program, settings: ['redislock.servers' => $server->dsn(), 'redislock.timeout' => '30']);
$leader = $start();
same('step', $leader->hear(), 'the first worker leads');
$tool = php_command(['redislock.servers' => $server->dsn()]) . ' '
	. escapeshellarg(__DIR__ . '/../../../bin/redislock');
check(str_contains(shell_exec("$tool ls"), (string) $leader->pid), 'ls shows who leads');
foreach (['TERM', 'INT', 'QUIT'] as $signal) {
	$next = $start();
	same(0, $next->hear(), 'a standby counts no wait that has run out');
	$leader->signal($signal);
	$leader->tell(true);
	same(['output' => "\"done\"\nfinished\n", 'status' => 0], $leader->end(), "the leader ends its step on $signal");
	wait_until(fn () => $next->hear() === 'step', 'the standby takes over long before the TTL');
	$leader = $next;
}
$standby = $start();
$standby->hear();
$standby->signal('TERM');
same(0, $standby->end()['status'], 'a standby stops too');
