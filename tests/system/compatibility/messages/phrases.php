<?php

/*
 * Pins the texts that other versions, or users' scripts and alerts, depend on. It reads the source, so it also covers
 * the failures that classification.php cannot provoke reliably.
 */

declare(strict_types=1);

use Illuminate\Container\Container;
use Illuminate\Queue\Jobs\SyncJob;
use RedisLock\Laravel\Queue\JobLabel;
use RedisLock\Symfony\Messenger\Locking\MessageLabel;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;

const ROOT = __DIR__ . '/../../../..';

putenv('TEST_TREE=' . ROOT);
require __DIR__ . '/../autoload.inc';
require __DIR__ . '/../../../php/include/check.inc';

/** What the packages of 1.2.0 look for. A message must neither lose nor gain one of these phrases. */
const CLASSIFIED = '/no (answer|connection|%s) (within|in time)|no (answer|connection)|no sentinel answers|timed out'
	. '|temporarily unavailable|(release was )?sent twice|read error|socket error|while reading| is on %s:%d, '
	. '|(which did )?not answer|(its lease has expired|\(renewFor\) is over)$/im';

/** The manual tells users to look for these, or they are values in the CLI's JSON. */
const PHRASES = [
	'src/core' => ['DNS has not answered', 'does not answer rediss://', 'sits out'],
	'integrations/laravel/src' => ['A job found its lock held', '[renewal process]'],
	'integrations/symfony/src' => ['The worker exits: a handler lost lock', "\nwait_ms\n", "\nhold_ms\n"],
	'integrations/pdo/src/StaleFenceException.php' => ['Fence ', ' is stale', 'lies in the future'],
	'integrations/pdo/src/Writes/UnfinishedException.php' => [
		'once() has skipped the id',
		'its work may be unfinished',
	],
	'tool/QuorumNode.php' => ["\nnew\n", "\nsits out\n", "\nin service\n", "\nno answer\n"],
];

/** The string literals in a file or folder, one on each line. Concatenated literals count as one. */
function literals(string $path): string
{
	$files = is_file($path) ? [$path] : array_keys(iterator_to_array(
		new RecursiveIteratorIterator(new RecursiveDirectoryIterator($path)),
	));
	$string = '"(?:\\\\.|[^"\\\\])*+"|\'(?:\\\\.|[^\'\\\\])*+\'';
	$lines = "\n";
	foreach (preg_grep('/(?<!_data|scripts)\.(c|h|php)$/', $files) as $file) {
		preg_match_all("~/\*.*?\*/|//\N*|((?:(?:$string)[\s.]*)+)~s", file_get_contents($file), $found);
		foreach (array_filter($found[1]) as $literal) {
			preg_match_all("~$string~s", $literal, $parts);
			$lines .= implode(array_map(fn (string $part): string => substr($part, 1, -1), $parts[0])) . "\n";
		}
	}
	return $lines;
}

function count_classified(string $path): array
{
	preg_match_all(CLASSIFIED, literals($path), $found);
	$counts = array_count_values($found[0]);
	ksort($counts);
	return $counts;
}

function alert_names(string $tree): array
{
	preg_match_all('/- alert: (\w+)/', file_get_contents("$tree/ops/redislock.rules.yml"), $found);
	return $found[1];
}

preg_match('/^1\.5\.0\t([^\t]+)/m', getenv('TEST_VERSIONS'), $found);
$released = $found[1];

foreach (['src/core', 'src/php', 'integrations/polyfill/src', 'integrations/polyfill/testing'] as $path) {
	$expected = count_classified("$released/$path");
	check($expected !== [], "$path has phrases that 1.2.0 reads");
	if ($path === 'integrations/polyfill/src') {
		// A cut reply gets Predis's own text for a lost reply, so that 1.2.0 treats both alike.
		$expected['while reading'] = 1;
	}
	same($expected, count_classified(ROOT . "/$path"), "how often $path has each phrase that 1.2.0 reads");
}
foreach (PHRASES as $path => $phrases) {
	$literals = literals(ROOT . "/$path");
	foreach ($phrases as $phrase) {
		check(str_contains($literals, $phrase), "$path keeps the phrase", $phrase);
	}
}
same([], array_diff(alert_names($released), alert_names(ROOT)), 'routing rules and silences use the names of alerts');

// If two workers' files have different HELP texts for a metric, node_exporter drops that metric from one of them.
$helpTexts = preg_grep('/^[A-Z].*\.$/', explode("\n", literals("$released/src/php/metrics.c")));
check($helpTexts !== [], 'there are HELP texts');
foreach ($helpTexts as $text) {
	check(str_contains(RedisLock::metrics(), " $text\n"), 'the HELP text is unchanged', $text);
}

// Workers of other versions read these labels from Redis.
$job = (object) ['job' => new SyncJob(new Container(), '{"displayName": "Bill", "uuid": "UUID"}', 'redis', 'sync')];
same('Bill UUID', JobLabel::of($job), 'the label of a job');
same('Bill [wakes ' . hash('xxh32', 'redis sync') . '] UUID', JobLabel::of($job, true), 'a job that wakes others');
$envelope = new Envelope(new stdClass());
same('stdClass 7', MessageLabel::of($envelope->with(new TransportMessageIdStamp(7))), 'the label of a message');
same('stdClass in its sender', MessageLabel::of(MessageLabel::mark($envelope)), 'a message that is being sent');

done();
exit(Checks::$failed === 0 ? 0 : 1);
