--TEST--
Client::inspect(), redislock ls, inspect and release show shared locks and semaphores: who holds how many permits
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$client = client();
$two = $client->semaphore('api', 5, 60.0, weight: 2);
$one = $client->semaphore('api', 5, 600.0);
$fences = [$two->acquire(), $one->acquire()];
$reader = $client->lock('prices', 60.0);
// Another program may have chosen the token before the lock became a shared one.
$reader->acquire(0.0, "odd token:2\0");
$reader->downgrade();

$seen = $client->inspect('api');
same([true, null, $fences[1], false], [$seen['held'], $seen['token'], $seen['fence'], $seen['waiters']], 'a semaphore has no one owner');
between(500.0, 600.0, $seen['remaining'], 'until the last one ends');
same([[$two->token(), 2], [$one->token(), 1]], array_map(fn (array $holder) => [$holder['token'], $holder['permits']], $seen['holders']), 'its holders');
between(50.0, 60.0, $seen['holders'][0]['remaining'], 'each has its lease');
same(["odd token:2\0"], array_column($client->inspect('prices')['holders'], 'token'), 'a token with anything in it');

$listed = array_column(tool_json(['ls']), null, 'name');
same([[true, null, 3], [true, null, 1]], array_map(fn (string $name) => [$listed[$name]['held'], $listed[$name]['owner'], $listed[$name]['permits']], ['api', 'prices']), 'ls');
check(preg_match('/^api +held +3 permits /m', $text = tool(['ls'])['out']) === 1, 'ls as text', out: $text);
$shown = tool_json(['inspect', 'api'])[0]['holders'];
same([2, 1], array_column($shown, 'permits'), 'inspect');
check(!array_key_exists('token', $shown[0]), 'without the tokens');
$text = tool(['inspect', 'api'])['out'];
check(str_contains($text, 'held, 3 permits in use') && str_contains($text, "{$shown[0]['owner']}, 2 permits") && !str_contains($text, $two->token()), 'inspect as text', out: $text);
check(str_contains(tool(['inspect', '--token', 'api'])['out'], $two->token()), '--token');

// By token: only what that token holds.
$tokens = fn (string $name): array => array_column($client->inspect($name)['holders'] ?? [], 'token');
$other = $client->lock('prices', 60.0);
$other->acquireRead();
$before = [$client->inspect('api')['fence'], $tokens('api'), $tokens('prices')];
foreach (['api', 'prices'] as $name) {
	$ran = tool(['release', $name, '--token', str_repeat('0', 32)]);
	check($ran['status'] === 1 && str_contains($ran['out'], 'not held with that owner token'), "$name: another token", ran: $ran);
}
same($before, [$client->inspect('api')['fence'], $tokens('api'), $tokens('prices')], 'takes nothing');
same([0, [$reader->token()]], [tool(['release', 'prices', '--token', $other->token()])['status'], $tokens('prices')], 'one of two readers');
same([false, true], [$other->renew(), $reader->renew()], 'only that one has lost it');
// Whoever waits gets what became free, and no more.
$line = [$client->semaphore('line', 3, 60.0, weight: 2), $client->semaphore('line', 3, 60.0)];
array_map(fn (RedisLock\Semaphore $permits) => $permits->acquire(), $line);
$waiters = [];
for ($i = 0; $i < 3; $i++) {
	$waiters[] = $waiter = new Worker('$lock = client()->semaphore("line", 3, 60.0); tell("waiting"); tell($lock->acquire(30.0)); hear();');
	$waiter->hear();
}
wait_until(fn () => redis()->must('ZCARD', side_key(lock_key('line'), 'queue')) === 3, 'they wait');
$inside = fn (): int => count(array_filter($waiters, fn (Worker $waiter) => $waiter->hasSpoken()));
foreach ([1 => 1, 0 => 3] as $i => $served) {
	same(0, tool(['release', 'line', '--token', $line[$i]->token()])['status'], 'permits that others wait for');
	wait_until(fn () => $inside() === $served, "$served of them are in");
	same([3, false], [array_sum(array_column($client->inspect('line')['holders'], 'permits')), $line[$i]->renew()], 'never more than the limit');
}
unset($waiters, $waiter);

$two->release();
$one->release();
same([false, 'holders' => false], [$client->inspect('api')['held'], 'holders' => isset($client->inspect('api')['holders'])], 'given back');
same(0, tool(['release', '--force', '--yes', 'prices'])['status'], 'release --force');
same([false, false], [$reader->renew(), $client->inspect('prices')['held']], 'takes it from those who share it');
done();
--EXPECT--
25 checks passed
