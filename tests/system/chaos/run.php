<?php
/*
 * scripts/demo says what this is. It starts this program with the database in the environment.
 *
 *   php run.php [--database=…] [--fences=call|row|guard] [--seconds=N] [--faults] [--seed=N]
 */
declare(strict_types=1);

require __DIR__ . '/nemesis.php';
require __DIR__ . '/checker.php';

const WORKERS = 8;
const ACCOUNTS = 10;

/** Two workers, each halted before each of its two transactions. L has its locks first, and its lease ends. */
const ORDERS = ['LLNN', 'LNLN', 'LNNL', 'NLLN', 'NLNL', 'NNLL'];

/** How the outcomes and faults are printed. The workers and the checks use the keys. */
const DESCRIPTIONS = [
	'done' => 'completed',
	'done before' => 'skipped because the transfer had already been made',
	'no money' => 'declined for insufficient funds',
	'busy' => 'timed out waiting for a lock',
	'late' => 'rejected by the database because the worker had lost its lock',
	'taken' => 'rolled back because Redis had issued a newer fencing token',
	'killed' => 'cut short because the worker was killed',
	'database failed' => 'failed with a database error',
	'UncertainException' => 'received no reply from Redis in time (UncertainException)',
	'ConnectionException' => 'could not reach Redis (ConnectionException)',
	'ServerException' => 'received an error from Redis (ServerException)',
	'LostException' => 'received a lock that had already expired (LostException)',
	'worker stopped' => 'worker paused',
	'Redis restarted empty' => 'Redis restarted without its data',
	'Redis restarted with an old file' => 'Redis restarted from an outdated snapshot',
	"Redis' clock set" => 'Redis clock changed',
	'connections cut' => 'Redis connections cut',
];

/** Can a late write do harm? @return list<string> the orders after which a balance is wrong */
function harmful_orders(string $dsn, RedisLock\Client $locks, callable $claim, bool $beforeReading = true): array
{
	$harmful = [];
	foreach (ORDERS as $order) {
		open_accounts(connect($dsn), 2);
		$workers = [];
		foreach (['L' => 0.05, 'N' => 10.0] as $name => $lease) {
			$asked = 0;
			$halting = static function (PDO $db, array $fences) use ($claim, $beforeReading, &$asked): bool {
				Fiber::suspend();
				return ($asked++ === 0 && !$beforeReading) || $claim($db, $fences);
			};
			$workers[$name] = new Fiber(static fn () => transfer_by_hand(connect($dsn), $locks, $name, 'a1', 'a2', 1000, $lease, null, $halting));
			$workers[$name]->start();
			unset($asked);
		}
		foreach (str_split($order) as $name) {
			$workers[$name]->isTerminated() || $workers[$name]->resume();
		}
		$done = count(array_filter($workers, static fn (Fiber $worker) => $worker->getReturn() === 'done'));
		$balance = (int) connect($dsn)->query("SELECT cents FROM accounts WHERE id = 'a1'")->fetchColumn();
		$balance === OPENING - 1000 * $done || $harmful[] = $order;
	}
	return $harmful;
}

/**
 * Workers move money, and the nemesis does its work, until $isEnough.
 *
 * @param Closure(array<string, int>): bool $isEnough asked every second, with the faults so far
 * @return array{faults: array<string, int>, tries: array, balances: array<string, int>, wrong: list<string>}
 */
function play(
	string $dsn,
	string $folder,
	ServerWithClock $redis,
	FaultProxy $proxy,
	string $fencing,
	bool $all,
	Random\Randomizer $dice,
	Closure $isEnough,
): array {
	$db = connect($dsn);
	open_accounts($db, ACCOUNTS);
	$setup = ['dsn' => $dsn, 'redis' => $proxy->dsn(), 'accounts' => ACCOUNTS, 'fencing' => $fencing, 'levels' => $all];
	$workers = $files = [];
	$start = static function (int $place) use (&$workers, &$files, $setup, $folder, $dice, $fencing): void {
		$name = 'w' . count($files);
		touch($files[] = "$folder/$fencing-$name");
		$own = ['name' => $name, 'seed' => $dice->getInt(1, 1_000_000_000), 'record' => end($files)];
		$workers[$place] = new Worker('require ' . var_export(__DIR__ . '/worker.php', true) . '; work($argument);', $setup + $own);
	};
	array_map($start, range(1, WORKERS));
	$nemesis = new Nemesis($dice, $workers, $start, $redis, $proxy, $db, $all);
	if ($all) {
		$odds = ['cut' => 0.002, 'delay' => 0.01];
		$proxy->random($dice->getInt(1, 1_000_000), $odds, $odds + ['swallow' => 0.001], 250);
	}
	for ($asked = hrtime(true);;) {
		usleep($dice->getInt(100_000, 500_000));
		$nemesis->strike();
		if (hrtime(true) - $asked > 1e9) {
			if ($isEnough($nemesis->done, $files)) {
				break;
			}
			$asked = hrtime(true);
		}
	}
	$nemesis->goOn();
	$proxy->random(0, [], [], 1);
	$wrong = [];
	foreach ($workers as $worker) {
		['output' => $output, 'status' => $status] = $worker->end();
		// libpq itself prints this if the nemesis cuts a connection while no statement is under way.
		$output = (string) preg_replace('/^FATAL:  terminating connection due to administrator command$\n?/m', '', $output);
		$output === '' && $status === 0 || $wrong[] = "a worker exited with status $status: $output";
	}
	$tries = read_tries($files);
	$rows = $db->query('SELECT transfer, account, fence, was, cents FROM entries')->fetchAll(PDO::FETCH_ASSOC);
	$entries = array_map(static fn (array $row) => array_map('intval', array_slice($row, 2)) + $row, $rows);
	$balances = array_map('intval', $db->query('SELECT id, cents FROM accounts')->fetchAll(PDO::FETCH_KEY_PAIR));
	array_push($wrong, ...check_bank($tries, $entries, $balances, OPENING));
	return ['faults' => $nemesis->done, 'tries' => $tries, 'balances' => $balances, 'wrong' => $wrong];
}

/** @param array<string, int> $counts */
function say_counts(string $what, array $counts): void
{
	arsort($counts);
	echo "  $what:\n";
	foreach ($counts as $name => $count) {
		printf("  %7s  %s\n", number_format($count), DESCRIPTIONS[$name] ?? $name);
	}
}

// However this ends, the objects end their processes, also those that are stopped.
pcntl_async_signals(true);
foreach ([SIGINT, SIGTERM, SIGHUP] as $signal) {
	pcntl_signal($signal, static fn (int $signal) => exit(128 + $signal));
}
$options = getopt('', ['database:', 'fences:', 'seconds:', 'faults', 'seed:'])
	+ ['database' => 'sqlite', 'fences' => 'call', 'seconds' => '8', 'seed' => (int) (getenv('TEST_SEED') ?: 1)];
$folder = (string) getenv('REDISLOCK_DATABASE_FOLDER');
$dsn = $options['database'] === 'sqlite' ? "sqlite:$folder/bank.sqlite" : (string) getenv('REDISLOCK_' . strtoupper($options['database']) . '_DSN');
$all = isset($options['faults']);
$dice = new Random\Randomizer(new Random\Engine\Mt19937((int) $options['seed']));
$redis = new ServerWithClock();
putenv("TEST_REDIS_SOCKET={$redis->server->socket}");
$proxy = FaultProxy::before($redis->server);
$wrong = checker_test();

$locks = $redis->server->client('orders:');
$byHand = fencing($options['fences'] === 'call' ? 'guard' : $options['fences']);
$orders = [
	'Fencing token checked before reading and when writing' => [harmful_orders($dsn, $locks, $byHand), []],
	'Fencing token checked only when writing' => [harmful_orders($dsn, $locks, $byHand, false), ['LNLN', 'NLLN']],
	'Lock without a fencing token' => [harmful_orders($dsn, $locks, fencing('none')), ['LNLN', 'LNNL', 'NLLN', 'NLNL']],
];
echo "Part 1: A worker's lock expires while it is still running, and a second worker takes over.\n";
echo "Their transactions can run in 6 different orders. How many leave a wrong balance?\n";
foreach ($orders as $how => [$harmful, $expected]) {
	printf("  %-55s %d of 6\n", "$how:", count($harmful));
	if ($harmful !== $expected) {
		$wrong[] = "$how: the balance was wrong after " . implode(', ', $harmful) . '; expected ' . implode(', ', $expected);
	}
}

printf("\nPart 2: %d workers transfer money between %d accounts, using locks and fencing tokens ", WORKERS, ACCOUNTS);
printf("(%s, seed %d).\n", $options['database'], $options['seed']);
printf("Locks expire after %.1f seconds. Workers are paused and killed on purpose, so some attempts will fail.\n", LEASE);
$end = hrtime(true) + 1e9 * (float) $options['seconds'];
$refused = static fn (array $tries, int $step): int => count(array_filter(
	$tries,
	static fn (array $try) => in_array($try['outcome'], ['late', 'taken'], true) && $try['asked'] === $step,
));
// It goes on until all has happened that is to be survived, or nothing would be proved.
$hasProved = static fn (array $faults, array $tries): bool => min($faults) > 0 && $refused($tries, 2) > 0;
$isEnough = static fn (array $faults, array $files): bool => hrtime(true) > $end
	&& ($hasProved($faults, read_tries($files)) || hrtime(true) > $end + 60e9);
$game = play($dsn, $folder, $redis, $proxy, $options['fences'], $all, $dice, $isEnough);
$outcomes = array_count_values(array_column($game['tries'], 'outcome'));
say_counts('Faults injected', $game['faults']);
say_counts('Transfer attempts', $outcomes);
printf("  Fencing rejected %d before reading and %d when writing.\n", $refused($game['tries'], 1), $refused($game['tries'], 2));
$hasProved($game['faults'], $game['tries']) || $wrong[] = 'inconclusive: a fault was never injected, or no stale write was rejected';
($outcomes['done'] ?? 0) > 5 * (float) $options['seconds'] || $wrong[] = 'inconclusive: too few transfers were completed';
if ($all && $proxy->faults() === 0) {
	$wrong[] = 'inconclusive: the proxy did not inject any network faults';
}
array_push($wrong, ...$game['wrong']);

echo "\nPart 3: The same workload runs with locks but without fencing tokens, until the total is wrong.\n";
$sum = static fn (): int => (int) connect($dsn)->query('SELECT SUM(cents) FROM accounts')->fetchColumn();
$end = hrtime(true) + 60e9;
$isEnough = static fn (): bool => $sum() !== ACCOUNTS * OPENING || hrtime(true) > $end;
$bare = play($dsn, $folder, $redis, $proxy, 'none', $all, $dice, $isEnough);
$made = array_sum($bare['balances']) - ACCOUNTS * OPENING;
$lost = count(preg_grep('/^lost update/', $bare['wrong']));
say_counts('Transfer attempts', array_count_values(array_column($bare['tries'], 'outcome')));
echo "  Lost updates: $lost. ";
printf("The accounts now hold %s cents %s than they should.\n", number_format(abs($made)), $made < 0 ? 'less' : 'more');
$lost > 0 || $wrong[] = 'inconclusive: no lost update was detected without fencing tokens';

echo "\n";
foreach (array_slice($wrong, 0, 20) as $what) {
	echo "Problem: $what\n";
}
echo $wrong === []
	? "PASSED: With fencing tokens, every cent was accounted for and no stale write was accepted.\n"
	: 'FAILED: ' . count($wrong) . " of the checks did not pass.\n";
exit($wrong === [] ? 0 : 1);
