--TEST--
The tool on a Redis with many keys: it scans them all, or says that locks may be missing
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/tool.inc';

$server = RedisServer::start();
$environment = ['REDISLOCK_SERVERS' => $server->dsn(), 'REDISLOCK_PREFIX' => 'test:'];
$redis = $server->connect();
$fill = fn (string $pattern, int $count) => $redis->must(
	'EVAL',
	"for i = 1, ARGV[2] do redis.call('SET', string.format(ARGV[1], i), '1', 'EX', 600) end",
	0,
	$pattern,
	$count,
);
$once = ['top', '--count', '1', '-i', '0.1', '--looks', '1'];
$screen = fn (string ...$words): string => tool([...$once, ...$words], $environment)['out'];

same(null, tool_json($once, $environment)[0]['incomplete'], 'top scans a small server at once');
check(str_contains($screen(), 'no locks'), 'and may say that it has no locks');

$fill('test:job:%d', 501);
same('this view is limited to 500 locks', tool_json($once, $environment)[0]['incomplete'], 'too many locks for top');
$some = tool(['ls', '--limit', '500', '--json'], $environment);
check(str_contains($some['err'], 'limited to 500 locks'), 'more locks than ls shows', said: $some['err']);

$fill('test:burst:%d', 501);
$top = new Tool(['top', '--json', '-i', '0.1', '--looks', '1', 'burst:*'], $environment);
$incomplete = fn (): ?string => json_decode((string) $top->line(), true, flags: JSON_THROW_ON_ERROR)['incomplete'];
wait_until(fn () => $incomplete() === 'this view is limited to 500 locks', 'a burst fills the view');
$redis->must('DEL', ...$redis->must('KEYS', 'test:burst:*'));
wait_until(fn () => $incomplete() === null, 'the view is complete again after a scan that left nothing out');
$top->signal('TERM');
$top->end();

$fill('{other:%d}:redislock:fence', 110_000);
$text = $screen('none*');
check(str_contains($text, 'incomplete: top has not scanned all keys yet'), 'top is still scanning', screen: $text);
check(!str_contains($text, 'no locks'), 'and does not say that there are no locks', screen: $text);
// At 8 looks a second, its scan of these keys takes more than two seconds.
$top = new Tool(['top', '--json', '-i', '0.25', '--looks', '8', 'job:1'], $environment);
do {
	$seen = json_decode((string) $top->line(), true);
} while (str_contains((string) $seen['incomplete'], 'yet'));
same(['job:1'], array_column($seen['locks'], 'name'), 'after its first scan top has the lock');
check(str_contains((string) $seen['incomplete'], 'newer locks may be missing'), 'and warns of newer ones', seen: $seen);
$top->signal('TERM');
$top->end();
same(501, count(tool_json(['ls'], $environment)), 'ls finds every lock');
found(doctor([], $environment), 'fence-search-ended', 'hint', 'doctor says where it stopped', 'rest were not checked');

// Two nodes of a quorum answer, but refuse SCAN.
$nodes = array_map(fn () => RedisServer::start(), range(0, 2));
$environment['REDISLOCK_SERVERS'] = implode(',', array_map(fn (RedisServer $node) => $node->dsn(), $nodes));
$nodes[0]->connect()->must('ACL', 'SETUSER', 'default', '-scan');
same(null, tool_json($once, $environment)[0]['incomplete'], 'a majority of a quorum has every lock');
$nodes[1]->connect()->must('ACL', 'SETUSER', 'default', '-scan');
$why = tool_json($once, $environment)[0]['incomplete'];
check(str_contains((string) $why, 'NOPERM'), 'a minority does not', incomplete: $why);
done();
--EXPECT--
19 checks passed
