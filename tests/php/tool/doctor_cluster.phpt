--TEST--
redislock doctor on a cluster: an open slot, slots without a master, settings of all masters, and the rights that a cluster needs
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';
require __DIR__ . '/../include/cluster.inc';

$cluster = new Cluster(options: ['appendonly' => 'yes']);
$environment = ['REDISLOCK_SERVERS' => $cluster->dsn(), 'REDISLOCK_PREFIX' => 'test:'];
found($said = doctor([], $environment), 'full-coverage', 'warning', 'one master keeps all locks from everybody', 'cluster-require-full-coverage no');
same([3, 0], [count($said['all']), $said['status']], 'on each master, and nothing else');
same(1, preg_match_all('/^warning /m', tool(['doctor'], $environment, folder: sys_get_temp_dir())['out']), 'which a person reads once');
array_map(fn (RedisServer $node) => paste($said, 'full-coverage', $node), $cluster->nodes);
same([], doctor([], $environment)['all'], 'as it should be');

// A DSN that is not for a cluster.
found($said = doctor([], ['REDISLOCK_SERVERS' => $cluster->dsn() . '/3'] + $environment), 'database', 'problem', 'a database', 'database 3', 'A cluster only has database 0');
same(1, count($said['all']), 'and nothing else');
$quorum = ['REDISLOCK_SERVERS' => implode(',', array_map(fn (RedisServer $node) => $node->tcpDsn(), $cluster->nodes))] + $environment;
found($said = doctor([], $quorum), 'cluster', 'problem', 'commas between the nodes', '&seed=');
same(['cluster'], array_values(array_unique(array_column($said['all'], 'id'))), 'and no advice for a quorum');
foreach ([['ls'], ['top', '--count', '1'], ['watch', 'job', '--for', '0.1'], ['quorum-init', '--yes']] as $words) {
	$ran = tool($words, $quorum);
	check($ran['status'] === 69 && str_contains($ran['err'], '&seed='), "$words[0] with commas between the nodes", ran: $ran);
}

// A resharding was interrupted.
$name = 'test:job';
[$slot, $source] = [$cluster->slot($name), $cluster->owner($name)];
$target = array_values(array_filter($cluster->nodes, fn (RedisServer $node) => $node !== $source))[0];
$target->connect()->must('CLUSTER', 'SETSLOT', $slot, 'IMPORTING', $source->connect()->must('CLUSTER', 'MYID'));
$source->connect()->must('CLUSTER', 'SETSLOT', $slot, 'MIGRATING', $target->connect()->must('CLUSTER', 'MYID'));
found($said = doctor([], $environment), 'slots-open', 'problem', 'an open slot', (string) $slot, 'TRYAGAIN');
preg_match('/^redis-cli .*$/m', $said['ids']['slots-open']['remedy'], $command);
exec(strtr($command[0], ['redis-cli' => '$(command -v redis-cli || command -v valkey-cli)']) . ' 2>&1', $output, $status);
same(0, $status, "$command[0]: " . implode("\n", $output));
$cluster->settle();
same([], doctor([], $environment)['all'], 'the remedy is enough');

// The rights. ACL SETUSER is for one node, as everybody learns once.
$commands = [
	'asking', 'blpop', 'cluster|slots', 'del', 'eval', 'evalsha', 'exists', 'get', 'incr', 'info', 'llen', 'lpop', 'lpush', 'lrange', 'ltrim', 'pexpire', 'pexpireat', 'pttl', 'rpush', 'set', 'time',
	'zadd', 'zcard', 'zrange', 'zrem', 'zremrangebyscore', 'zscore',
];
$user = function (RedisServer $node, array $commands): void {
	$rights = array_map(fn (string $command) => "+$command", $commands);
	$node->connect()->must('ACL', 'SETUSER', 'app', 'reset', 'on', '>s3cret', no_channels(), '~test:*', '~{test:*}:redislock:*', '~{*}:redislock:*:test:*', ...$rights);
};
$as = ['REDISLOCK_SERVERS' => strtr($cluster->dsn(), ['://' => '://app:s3cret@']), 'REDISLOCK_ADMIN_SERVERS' => $cluster->dsn()] + $environment;
array_map(fn (RedisServer $node) => $user($node, $commands), $cluster->nodes);
same([], doctor([], $as)['all'], 'the rights of the documentation are enough');
foreach (['cluster|slots' => 'CLUSTER SLOTS', 'asking' => 'ASKING', 'set' => 'SET'] as $missing => $words) {
	$user($cluster->nodes[2], array_diff($commands, [$missing]));
	found($said = doctor([], $as), 'missing-command', 'problem', "without +$missing on one node", $words, "+$missing", (string) $cluster->nodes[2]->port);
	same(1, count(array_filter($said['all'], fn (array $finding) => $finding['id'] === 'missing-command')), "without +$missing: once");
}
// Who may look, but not at the slots, would see one node for all.
$cluster->nodes[0]->connect()->must('ACL', 'SETUSER', 'blind', 'on', '>s3cret', '~*', '+@all', '-cluster');
$blind = ['REDISLOCK_ADMIN_SERVERS' => strtr($cluster->dsn(), ['://' => '://blind:s3cret@'])] + $environment;
$ran = tool(['ls'], $blind);
check($ran['status'] === 77 && str_contains($ran['err'], 'cluster'), 'ls without +cluster|slots', ran: $ran);
found(doctor([], $blind), 'not-checked', 'unknown', 'doctor without it', '+cluster|slots');

// More replicas are asked for than there are.
found(doctor([], ['REDISLOCK_SERVERS' => $cluster->dsn(query: 'replicas=1')] + $environment), 'replicas-missing', 'problem', 'replicas=1, and there is none', 'NOREPLICAS', 'has taken over');

// A master is gone, and nobody takes over.
$cluster->nodes[1]->kill();
$cluster->setNodeTimeout(1000);
wait_until(fn () => !str_contains($cluster->nodes[0]->connect()->must('CLUSTER', 'INFO'), 'cluster_slots_fail:0'), 'the others have noticed');
found($said = doctor([], $environment), 'slots-without-master', 'problem', 'a master without a replica is gone', 'of 16384', 'restart the failed master');
check(!str_contains($said['ids']['slots-without-master']['remedy'], '--cluster fix'), 'its slots are not given away');
found($said, 'unreachable', 'problem', 'which one it is', (string) $cluster->nodes[1]->port);
done();
--EXPECTF--
%d checks passed
