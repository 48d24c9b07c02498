--TEST--
redislock doctor prints and counts the findings of a framework, also when Redis is unreachable
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start(['appendonly' => 'yes']);
$finding = fn (string $severity) => [
	'id' => 'fence-table-missing',
	'severity' => $severity,
	'node' => 'database main',
	'what' => 'there is no fences',
	'remedy' => 'migrate',
];
$with = fn (mixed $findings, ?string $dsn = null) => [
	'REDISLOCK_SERVERS' => $dsn ?? $server->dsn(),
	'REDISLOCK_FINDINGS' => is_array($findings) ? json_encode($findings) : $findings,
];
$text = fn (array $environment) => tool(['doctor'], $environment, folder: __DIR__)['out'];

$titles = fn (?array $findings) => preg_grep('/framework/', doctor([], $with($findings))['fine']);
same([0, 1], [count($titles(null)), count($titles([]))], 'only a framework that has checked counts as fine');
foreach (['problem' => 1, 'warning' => 0, 'hint' => 0] as $severity => $status) {
	$said = doctor([], $with([$finding($severity)]));
	same(
		[$finding($severity), $status, $status === 0],
		[$said['ids']['fence-table-missing'] ?? null, $said['status'], $said['ok']],
		"a $severity",
	);
}
same(1, doctor(['--strict'], $with([$finding('warning')]))['status'], 'a warning with --strict');

$escapes = ['node' => null, 'id' => "a\e[2J", 'what' => "b\e[2J"];
$out = $text($with([$finding('problem'), $escapes + $finding('problem')]));
check(
	str_contains($out, "problem  fence-table-missing  database main: there is no fences\n         → migrate\n")
		&& str_contains($out, "\n2 problems, ") && !str_contains($out, "\e"),
	'as text, counted, and without control sequences',
	out: $out,
);

foreach (['[', '"text"', '{"a":1}', '[[]]', json_encode([$finding('fatal')])] as $json) {
	found(doctor([], $with($json)), 'not-checked', 'unknown', $json, 'REDISLOCK_FINDINGS');
}
same(1, doctor([], $with([7, $finding('problem')]))['status'], 'an unreadable entry hides no other');

$gone = "unix://$server->dir/nobody";
$places = ['one server' => $gone, 'a quorum' => "{$gone}1,{$gone}2,{$gone}3"];
$places['Sentinel'] = 'redis://127.0.0.1:' . free_port() . '?sentinel=main';
foreach ($places as $place => $dsn) {
	$environment = $with([$finding('warning')], $dsn);
	$said = doctor([], $environment);
	same([1, $finding('warning')], [$said['status'], $said['ids']['fence-table-missing'] ?? null], "$place is down");
	check(str_contains($text($environment), 'warning  fence-table-missing'), "$place is unreachable: as text");
}
done();
--EXPECT--
28 checks passed
