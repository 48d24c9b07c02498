<?php
/* See bench/run, which starts this. */
declare(strict_types=1);

require __DIR__ . '/../tests/php/include/process.inc';
require __DIR__ . '/../tests/php/include/cluster.inc';
require __DIR__ . '/../tests/php/quorum/quorum.inc';
require __DIR__ . '/../tests/php/tls/tls.inc';
require __DIR__ . '/chart.php';
require __DIR__ . '/headlines.php';
require __DIR__ . '/batches.php';
require __DIR__ . '/fibers.php';
require __DIR__ . '/permits.php';
require __DIR__ . '/sessions.php';
require __DIR__ . '/summaries.php';

/** What people write => who does it, by the names of worker.php, the others first => what the tables call them. */
const SAME_LINES = [
	// The bar for redislock: 1.2 times Laravel's own driver on the same machine, and 1.03 times at 1 ms.
	'Laravel: Cache::lock()->get()' => [
		'Laravel' => "Laravel's own driver",
		'Laravel with redislock' => 'redislock',
		'Laravel, unconfirmed' => 'redislock, confirm_release off',
	],
	'Symfony Messenger: a message under a lock' => [
		'Messenger' => 'symfony/lock',
		'Messenger with redislock' => 'redislock',
		'Messenger, unconfirmed' => 'redislock, confirm_release off',
	],
	'PHP: acquire and release' => [
		'phpredis by hand' => 'phpredis, without a fence',
		'redislock' => 'redislock',
		'redislock, release(confirm: false)' => 'redislock, release(confirm: false)',
	],
];

const PAGES = [__DIR__ . '/../docs/reference/performance.md', __DIR__ . '/README.md'];
const CHART = __DIR__ . '/../docs/images/network.svg';

/** @param non-empty-list<int|float> $values */
function percentile(array $values, float $percent = 50): float
{
	sort($values);
	return $values[(int) round($percent / 100 * (count($values) - 1))];
}

function us(float $seconds): string
{
	return $seconds < 1e-3 ? sprintf('%.1f µs', $seconds * 1e6) : sprintf('%.2f ms', $seconds * 1e3);
}

/** @param list<list<string>> $rows the first has the titles */
function table(array $rows): void
{
	$widths = array_map(static fn (int $column) => max(array_map(mb_strlen(...), array_column($rows, $column))), array_keys($rows[0]));
	array_splice($rows, 1, 0, [array_map(static fn (int $width) => str_repeat('-', $width), $widths)]);
	echo "\n";
	$pad = static fn (string $cell, int $width) => $cell . str_repeat(' ', $width - mb_strlen($cell));
	foreach ($rows as $row) {
		echo '| ', implode(' | ', array_map($pad, $row, $widths)), " |\n";
	}
}

/** Does something with the PHP that a library needs. @param Closure(array<string, string>): mixed $what gets settings for the INI */
function with_php_of(string $library, Closure $what): mixed
{
	$options = (string) getenv('TEST_PHP_EXTRA_ARGS');
	if ($library === 'redislock, the other build') {
		putenv('TEST_PHP_EXTRA_ARGS=' . str_replace((string) getenv('REDISLOCK_SO'), OPTIONS['against'], $options));
	}
	try {
		return $what($library === 'redislock, not counting' ? ['redislock.stats' => '0'] : []);
	} finally {
		putenv("TEST_PHP_EXTRA_ARGS=$options");
	}
}

/** A process that uses a library. @param list<string> $dsns */
function worker(string $library, array $dsns): Worker
{
	$code = 'require ' . var_export(__DIR__ . '/worker.php', true) . '; Bench\serve($argument);';
	return with_php_of($library, static fn (array $settings) => new Worker($code, [$library, $dsns], $settings));
}

/** @param list<string> $libraries @param list<string> $dsns @return array<string, Worker> */
function workers(array $libraries, array $dsns): array
{
	return array_combine($libraries, array_map(static fn (string $library) => worker($library, $dsns), $libraries));
}

/**
 * Cycles of each worker, in another random order in each round.
 *
 * @param array<string, Worker> $workers
 * @param list<RedisServer> $pinned servers that share one processor with the clients: where the system puts them changes a
 *        cycle by a factor of three
 * @return array<string, list<float>> seconds of each round
 */
function race(array $workers, int $cycles, array $pinned = []): array
{
	foreach ($pinned === [] ? [] : array_column([...$pinned, ...array_values($workers)], 'pid') as $pid) {
		exec("taskset --all-tasks --cpu-list --pid 0 $pid");
	}
	$seconds = array_fill_keys(array_keys($workers), []);
	array_map(static fn (Worker $worker) => $worker->ask(['cycles', $cycles]), $workers);
	for ($round = 0; $round < OPTIONS['rounds']; $round++) {
		$names = array_keys($workers);
		shuffle($names);
		foreach ($names as $name) {
			$seconds[$name][] = $workers[$name]->ask(['cycles', $cycles]);
		}
	}
	return $seconds;
}

/** "0.95 ×": what we take, in that of the other; the median of the rounds. @param list<float> $ours @param list<float> $theirs */
function ratio(array $ours, array $theirs): string
{
	return sprintf('%.2f ×', percentile(array_map(static fn (float $our, float $their) => $our / $their, $ours, $theirs)));
}

/** Instructions of the client for one cycle: the difference of two lengths, so that only the cycles count. */
function instructions(string $library, string $dsn): int
{
	$counts = [];
	foreach ([100, 500] as $cycles) {
		$code = 'require ' . var_export(__DIR__ . '/worker.php', true) . "; Bench\\cycles(Bench\\library('$library', ['$dsn']), $cycles);";
		// Under valgrind everything is slow, and an answer that is given up would be counted twice.
		$php = with_php_of($library, static fn (array $settings) => php_command($settings + ['redislock.timeout' => '30']));
		unset($output);
		exec("valgrind --tool=callgrind --callgrind-out-file=/dev/null $php -r " . escapeshellarg($code) . ' 2>&1', $output, $status);
		$status === 0 && preg_match('/.*Collected : (\d+)/s', implode("\n", $output), $found) === 1 || throw new RuntimeException(implode("\n", $output));
		$counts[] = (int) $found[1];
	}
	return intdiv($counts[1] - $counts[0], 400);
}

/**
 * Puts a network before servers: a PING takes so many milliseconds. See network.php.
 *
 * @param list<string> $addresses the first one without TLS
 * @param Worker|null $network the network, which lasts as long as this
 * @return list<int> ports
 */
function far_away(array $addresses, float $ms, ?Worker &$network): array
{
	$network = new Worker('require ' . var_export(__DIR__ . '/network.php', true) . ';', $addresses);
	$ports = $network->hear();
	$connection = new RespConnection("tcp://127.0.0.1:$ports[0]");
	$half = $ms * 5e5;
	$network->ask((int) $half);
	$pings = array_map(static function () use ($connection): int {
		$begin = hrtime(true);
		$connection->must('PING');
		return hrtime(true) - $begin;
	}, range(1, 300));
	// What the network takes by itself is part of it. The fast ones tell how much that is, whatever else this machine does.
	$network->ask(max(0, (int) (2 * $half - percentile($pings, 10) / 2)));
	return $ports;
}

function measure_network(): void
{
	$ca = new Authority();
	// It wants a certificate of the client, which is what Redis does unless told otherwise.
	$with_tls = static fn (string $caching) => tls_server($ca->issue('IP:127.0.0.1'), $ca, [
		'tls-auth-clients' => 'yes', 'tls-session-caching' => $caching,
	]);
	$servers = [RedisServer::start(tcp: true), $with_tls('no'), $with_tls('yes')];
	$options = '?' . http_build_query(['cafile' => $ca->file] + $ca->issue('DNS:worker')->options());
	$lines = OPTIONS['peers'] ? SAME_LINES : ['PHP: acquire and release' => ['redislock' => 'redislock']];
	if (OPTIONS['peers']) {
		$lines[array_key_first($lines)]['Laravel, connected'] = "redislock, Laravel's Redis in use";
	}
	$libraries = array_keys(array_merge(...array_values($lines)));
	$lines['A new TLS connection'] = ['whole' => 'a whole handshake', 'resumed' => 'redislock, which resumes a session'];
	$rows = [['what you write', 'with', 'same machine', '1 ms away', '5 ms away']];
	foreach ([0, 1, 5] as $ms) {
		$ports = array_column($servers, 'port');
		if ($ms > 0) {
			$ports = far_away(array_map(static fn (int $port) => "tcp://127.0.0.1:$port", $ports), $ms, $network);
		}
		$cycles = (int) (1000 / (1 + 30 * $ms));
		// One process can be 3 % slower than its twin for all its life, which shows only where no network hides it.
		$seconds = array_merge_recursive(...array_map(
			static fn () => race(workers($libraries, ["redis://127.0.0.1:$ports[0]"]), $cycles, $servers),
			range(1, $ms === 0 && OPTIONS['peers'] ? 7 : 1),
		));
		$tls = race([
			'open' => worker('redislock', ["rediss://127.0.0.1:$ports[1]$options"]),
			'whole' => worker('redislock, new connection', ["rediss://127.0.0.1:$ports[1]$options", $servers[0]->dsn()]),
			'resumed' => worker('redislock, new connection', ["rediss://127.0.0.1:$ports[2]$options", $servers[0]->dsn()]),
		], min($cycles, 10), $servers);
		foreach (['whole', 'resumed'] as $kind) {
			// Without the lock, which costs the same on an open connection.
			$seconds[$kind] = array_map(static fn (float $all, float $lock) => $all - $lock, $tls[$kind], $tls['open']);
		}
		$row = 1;
		// The chart and README follow the table: a row's own median can differ from what its ratio says.
		$shown = [];
		foreach ($lines as $line => $who) {
			$first = array_key_first($who);
			foreach ($who as $library => $name) {
				$rows[$row] ??= [$library === $first ? $line : '', $name];
				$ratio = ratio($seconds[$library], $seconds[$first]);
				$shown[$library] = percentile($seconds[$first]) * (float) $ratio;
				$rows[$row++][] = $library === $first ? us($shown[$library]) : $ratio;
			}
		}
		if ($ms === 0) {
			Headlines::$seconds['local lock'] = $shown;
		}
		if ($ms === 1 && OPTIONS['write']) {
			Headlines::$seconds['lock'] = $shown;
			$milliseconds = static fn (string $library) => $shown[$library] * 1e3;
			$bars = array_map(static fn (array $who) => array_combine($who, array_map($milliseconds, array_keys($who))), SAME_LINES);
			file_put_contents(CHART, chart('How long one lock takes if Redis is 1 ms away', $bars));
		}
	}
	table($rows);
}

function measure_cycle(): void
{
	$server = RedisServer::start(tcp: true);
	$builds = isset(OPTIONS['against']) ? ['redislock', 'redislock, the other build'] : ['redislock'];
	$libraries = [...$builds, 'redislock, not counting', 'redislock, with holder details', ...(OPTIONS['peers'] ? ['phpredis by hand, with a fence'] : [])];
	$tcp = race(workers($libraries, [$server->tcpDsn()]), 1000, [$server]);
	$unix = race(workers($libraries, [$server->dsn()]), 1000, [$server]);
	$rows = [['acquire and release', 'time over TCP', 'time over a Unix socket', 'client instructions']];
	foreach ($libraries as $library) {
		$name = strtr($library, ['the other build' => (string) getenv('BENCH_AGAINST'), 'not counting' => 'metrics off']);
		$rows[] = [$name, ratio($tcp[$library], $tcp['redislock']), ratio($unix[$library], $unix['redislock']),
			number_format(instructions($library, $server->dsn()))];
	}
	table($rows);

	$redis = $server->connect();
	$before = (int) $redis->info('memory')['used_memory'];
	for ($i = 0; $i < 10_000; $i++) {
		acquire_briefly($server->client('names:')->lock("job-$i"));
	}
	wait_until(static fn () => $redis->must('EXISTS', 'names:job-9999') === 0, 'the last one is free');
	printf("\nAfter its release, a lock still uses %d bytes of Redis memory.\n", ((int) $redis->info('memory')['used_memory'] - $before) / 10_000);
}

function measure_waiting(): void
{
	$server = RedisServer::start(['maxclients' => '2000']);
	$rows = [['who waits', 'handoff, median', 'longest', 'served in a second, 10 waiting', '200 waiting']];
	foreach ([...OPTIONS['ours'], ...(OPTIONS['peers'] ? ['Laravel, waiting', 'Symfony'] : [])] as $library) {
		$workers = [];
		// @return how long it took from the release to the last of them
		$hand_over = static function (int $waiters) use (&$workers, $library, $server): float {
			while (count($workers) <= $waiters) {
				$workers[] = worker($library, [$server->dsn()]);
			}
			[$holder, $others] = [$workers[0], array_slice($workers, 1, $waiters)];
			$holder->ask(['take', 1]);
			array_map(static fn (Worker $worker) => $worker->tell(['wait', 1]), $others);
			// Longer than any of them pauses between two tries, and at any point of that.
			usleep(300_000 + random_int(0, 300_000));
			$released = $holder->ask(['give', 1]);
			return (max(array_map(static fn (Worker $worker) => $worker->hear(), $others)) - $released) / 1e9;
		};
		$hand_over(1);
		$latencies = array_map(static fn () => $hand_over(1), range(1, 2 * OPTIONS['rounds']));
		Headlines::$seconds['hand-over'][$library] = percentile($latencies);
		$rates = [];
		foreach ([10, 200] as $waiters) {
			$rates[] = number_format($waiters / percentile(array_map(static fn () => $hand_over($waiters), range(1, max(1, intdiv(OPTIONS['rounds'], 5))))));
		}
		$rows[] = [strtok($library, ','), us(percentile($latencies)), us(max($latencies)), ...$rates];
	}
	table($rows);
	measure_permits();
	if (count(OPTIONS['ours']) > 1) {
		measure_permit_builds(OPTIONS['ours'], OPTIONS['rounds']);
	}
	measure_queue_growth();
}

/** Everybody wants one of five permits again as soon as it has given one back. */
function measure_permits(): void
{
	$server = RedisServer::start(['maxclients' => '2000']);
	$redis = $server->connect();
	$rows = [['five permits', 'turns a second, 10 processes', '100 processes', '100 processes, 5 ms of work', 'longest wait, 5 ms of work', 'wake-ups for a turn']];
	foreach (['redislock semaphore', ...(OPTIONS['peers'] ? ['Laravel funnel'] : [])] as $library) {
		$workers = array_map(static fn () => worker($library, [$server->dsn()]), range(1, 100));
		// @return array{string, float, float} turns a second, the longest wait, BLPOPs for a turn
		$turns = static function (int $count, int $work) use ($workers, $redis): array {
			$some = array_slice($workers, 0, $count);
			array_map(static fn (Worker $worker) => $worker->ask(['turns', [0.0, 0]]), $some);
			$redis->must('CONFIG', 'RESETSTAT');
			array_map(static fn (Worker $worker) => $worker->tell(['turns', [2.0, $work]]), $some);
			$seen = array_map(static fn (Worker $worker) => $worker->hear(), $some);
			$sum = array_sum(array_column($seen, 0));
			return [number_format($sum / 2.0), max(array_column($seen, 1)), ($redis->calls()['blpop'] ?? 0) / $sum];
		};
		[[$ten], [$hundred, , $wakes], [$working, $longest]] = [$turns(10, 0), $turns(100, 0), $turns(100, 5000)];
		$rows[] = [$library, $ten, $hundred, $working, us($longest), sprintf('%.2f', $wakes)];
	}
	table($rows);
}

function measure_quorum(): void
{
	$quorum = Quorum::start(5);
	$dsns = array_map(static fn (RedisServer $node) => $node->dsn(), $quorum->nodes);
	(new RedisLock\Client($dsns, 'bench:'))->initializeQuorum();
	$libraries = [...OPTIONS['ours'], ...(OPTIONS['peers'] ? ['Symfony'] : [])];
	$up = race(workers($libraries, $dsns), 200);
	$quorum->stop(3, 4);
	$gone = race(workers(OPTIONS['ours'], $dsns), 200);
	$quorum->cont(3, 4);
	$ports = far_away($dsns, 1, $network);
	$far = race(workers($libraries, array_map(static fn (int $port) => "redis://127.0.0.1:$port", $ports)), 50);
	$rows = [['acquire and release on 5 servers', 'all up', '2 of them stopped', '1 ms away']];
	foreach ($libraries as $library) {
		$stopped = isset($gone[$library]) ? us(percentile($gone[$library])) : 'waits for its timeouts';
		$rows[] = [$library, us(percentile($up[$library])), $stopped, us(percentile($far[$library]))];
	}
	table($rows);
}

/** The same lock on one server and on a cluster; and what a cycle costs the servers when the locks are on more of them. */
function measure_cluster(): void
{
	$cluster = new Cluster();
	$server = RedisServer::start(tcp: true);
	$client = $cluster->client();
	$on = array_map(static function (RedisServer $node) use ($cluster): string {
		for ($i = 0; $cluster->owner(lock_key("job-$i")) !== $node; $i++);
		return "job-$i";
	}, $cluster->nodes);
	$cycles = static function (RedisLock\Client $client, array $names, int $count): float {
		$locks = array_map(static fn (string $name) => $client->lock($name), $names);
		$begin = hrtime(true);
		for ($i = 0; $i < $count; $i++) {
			$lock = $locks[$i % count($locks)];
			$lock->acquire();
			$lock->release();
		}
		return (hrtime(true) - $begin) / 1e9 / $count;
	};
	$one = $many = [];
	for ($round = 0; $round < 20 * OPTIONS['rounds']; $round++) {
		$one[] = $cycles(new RedisLock\Client($server->tcpDsn(), prefix()), [$on[0]], 50);
		$many[] = $cycles($client, [$on[0]], 50);
	}
	$rows = [['a cluster', 'acquire and release', 'time on the cluster ÷ on one server', 'processor time of all servers for a cycle']];
	$used = static fn (): float => array_sum(array_map(static function (RedisServer $node): float {
		$cpu = $node->connect()->info('cpu');
		return $cpu['used_cpu_user'] + $cpu['used_cpu_sys'];
	}, $cluster->nodes));
	foreach ([1, 2, 3] as $masters) {
		$count = 1000 * OPTIONS['rounds'];
		$before = $used();
		$cycles($client, array_slice($on, 0, $masters), $count);
		$rows[] = ["locks on $masters of its masters", $masters === 1 ? us(percentile($many)) : '', $masters === 1 ? ratio($many, $one) : '',
			us(($used() - $before) / $count)];
	}
	table($rows);
}

/** What the numbers are worth depends on it. */
function head(): string
{
	preg_match('/^model name\s*:\s*(.+)$/m', (string) @file_get_contents('/proc/cpuinfo'), $cpu);
	preg_match('/v=(\S+)/', (string) shell_exec(escapeshellarg(redis_binary()) . ' --version'), $redis);
	$versions = ['redislock ' . phpversion('redislock'), 'PHP ' . PHP_VERSION, 'Redis ' . ($redis[1] ?? '?')];
	$installed = !OPTIONS['peers'] ? '' : (string) @file_get_contents(__DIR__ . '/.peers/vendor/composer/installed.json');
	foreach (json_decode($installed, true)['packages'] ?? [] as $package) {
		if (in_array($package['name'], ['symfony/lock', 'laravel/framework'], true)) {
			$versions[] = "$package[name] $package[version]";
		}
	}
	extension_loaded('redis') && $versions[] = 'phpredis ' . phpversion('redis');
	$commit = trim((string) shell_exec('git -C ' . escapeshellarg(__DIR__) . ' rev-parse --short HEAD 2>/dev/null'));
	return "\nMeasured at commit " . ($commit ?: '?') . ' on ' . trim($cpu[1] ?? php_uname('m'))
		. sprintf(", %d cores, %d rounds.\n", (int) shell_exec('nproc'), OPTIONS['rounds'])
		. implode(', ', $versions) . ".\n";
}

$options = ['rounds' => 9, 'peers' => true, 'ours' => ['redislock'], 'write' => false];
$parts = [];
foreach (array_slice($argv, 1) as $argument) {
	// bench/run has checked them.
	match (true) {
		$argument === '--no-peers' => $options['peers'] = false,
		$argument === '--write' => $options['write'] = true,
		str_starts_with($argument, '--rounds=') => $options['rounds'] = (int) substr($argument, 9),
		str_starts_with($argument, '--against=') => [$options['against'], $options['ours'][]] = [realpath(substr($argument, 10)), 'redislock, the other build'],
		default => $parts[] = $argument,
	};
}
// The page compares builds in one table only.
$options['write'] && $options['ours'] = ['redislock'];
define('OPTIONS', $options);
$shared = RedisServer::start();
putenv("TEST_REDIS_SOCKET=$shared->socket");
$pages = array_combine(PAGES, array_map(file_get_contents(...), PAGES));
foreach (['machine', ...$parts ?: ['network', 'cycle', 'waiting', 'renewal', 'sets', 'fibers', 'quorum', 'cluster', 'sessions']] as $part) {
	ob_start();
	$part === 'machine' ? print(head()) : "measure_$part"($options['rounds']);
	$text = summary($part, (string) ob_get_flush());
	$pages = preg_replace_callback("~<!-- bench: $part -->\n\K.*?(?=<!-- /bench -->)~s", static fn () => "$text\n", $pages, 1, $found);
	if ($found === 0) {
		throw new RuntimeException("Neither docs/reference/performance.md nor bench/README.md has a place for $part");
	}
}
if ($options['write']) {
	foreach ($pages as $file => $page) {
		file_put_contents($file, $page);
	}
	Headlines::write();
}
