<?php

declare(strict_types=1);

// See bench/connections. The callback has one read and one write.

namespace RedisLock\Bench\Connections;

use Closure;
use Generator;
use RedisLock\Client;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\Tests\Manual\Account;
use RedisLock\Pdo\Tests\Support\Db;
use RedisLock\Pdo\Tests\Support\Server;
use RuntimeException;

require __DIR__ . '/../integrations/pdo/vendor/autoload.php';

/** A database whose round trips a relay counts. */
final class Counter
{
	public readonly string $dsn;

	private readonly string $relayed;

	private readonly string $counts;

	/** @var resource */
	private $relay;

	/** @var array<int, resource> the relay ends when its input closes */
	private array $pipes = [];

	public function __construct(string $driver, string $folder, private readonly Client $client)
	{
		$this->dsn = Server::fresh($driver)->dsn;
		if (preg_match('/(?:host|unix_socket)=([^;]+)/', $this->dsn, $match) !== 1) {
			throw new RuntimeException("The DSN has no socket: $this->dsn");
		}
		$socket = $driver === 'pgsql' ? "$match[1]/.s.PGSQL.5432" : $match[1];
		$own = "$folder/" . basename($socket);
		$this->relayed = str_replace($match[1], $driver === 'pgsql' ? $folder : $own, $this->dsn);
		$this->counts = "$folder/$driver.counts";
		$command = [PHP_BINARY, __DIR__ . '/grown_app/relay.php', $own, $socket, $this->counts, '0'];
		$this->relay = proc_open($command, [['pipe', 'r']], $this->pipes) ?: throw new RuntimeException('No relay');
	}

	public function __destruct()
	{
		fclose($this->pipes[0]);
		proc_close($this->relay);
	}

	/**
	 * Returns the round trips of one repetition, without those of a new connection.
	 *
	 * @param Closure(Db, Fenced, int): mixed $work does its work that many times
	 */
	public function each(string $kind, Closure $work, int $times = 10): float
	{
		return ($this->count($kind, $work, $times + 1) - $this->count($kind, $work, 1)) / $times;
	}

	private function count(string $kind, Closure $work, int $times): int
	{
		$before = $this->total();
		$db = Db::open($kind === 'orm' ? 'dbal' : $kind, $this->relayed, mayPersist: false);
		$work($db, Fenced::on($kind === 'orm' ? $db->newEntityManager() : $db->connection, $this->client), $times);
		unset($db);
		return $this->total() - $before;
	}

	private function total(): int
	{
		// Eloquent's container keeps the last connection.
		Db::capsule($this->dsn)->setAsGlobal();
		$end = time() + 20;
		do {
			if (time() > $end) {
				throw new RuntimeException('A connection has stayed open');
			}
			gc_collect_cycles();
			usleep(20_000);
			// @: the relay may not have started yet.
			$counts = json_decode((string) @file_get_contents($this->counts), true);
		} while (($counts['open'] ?? 1) > 0);
		return $counts['round trips'];
	}
}

/** @return Generator<int> */
function numbers(int $count): Generator
{
	for ($number = 0; $number < $count; $number++) {
		yield $number;
	}
}

/** @param Closure(Db, Fenced): mixed $call */
function repeated(Closure $call): Closure
{
	return static function (Db $db, Fenced $fenced, int $times) use ($call): void {
		foreach (numbers($times) as $_) {
			$call($db, $fenced);
		}
	};
}

/** Returns the median ratio of their times. */
function ratio(Closure $ours, Closure $peer, int $rounds): float
{
	$ratios = [];
	foreach (numbers($rounds) as $_) {
		$start = hrtime(true);
		$peer();
		$middle = hrtime(true);
		$ours();
		$ratios[] = (hrtime(true) - $middle) / ($middle - $start);
	}
	sort($ratios);
	return $ratios[intdiv($rounds, 2)];
}

[, $folder, $redis] = $_SERVER['argv'];
$client = new Client($redis);
$alone = repeated(static fn (Db $db) => $db->add());
$once = static fn (Db $db, Fenced $fenced) => $fenced->once(bin2hex(random_bytes(8)), $db->add(...));
$shapes = [
	[repeated(static fn (Db $db, Fenced $fenced) => $fenced->run('a', $db->add(...))), 1],
	[repeated(static fn (Db $db, Fenced $fenced) => $fenced->run('a', static fn () => $once($db, $fenced))), 1],
	[repeated(static fn (Db $db, Fenced $fenced) => [$db->add(), $fenced->run('a', $db->add(...))]), 2],
];
$imports = [
	static fn (Db $db, Fenced $fenced, int $items) => $fenced->each('a', range(1, $items), static fn () => $db->add()),
	static fn (Db $db, Fenced $fenced, int $items) => $fenced->each('a', numbers($items), static fn () => $db->add()),
];
$counters = ['pgsql' => new Counter('pgsql', $folder, $client), 'mysql' => new Counter('mysql', $folder, $client)];
$ofPdo = [];
$isTooMany = false;

echo "| our round trips | run() | with once() | between other queries |\n|---|---|---|---|\n";
$managers = ['orm on pgsql' => ['orm', 'pgsql'], 'orm on mysql' => ['orm', 'mysql']];
foreach (Db::onServers() + $managers as $name => [$kind, $driver]) {
	$own = $counters[$driver]->each($kind, $alone);
	$ours = [];
	foreach ($shapes as [$work, $callbacks]) {
		$ours[] = $counters[$driver]->each($kind, $work) - $callbacks * $own;
	}
	$ofPdo[$driver] ??= $ours;
	$most = $kind === 'pdo' ? [2, 5] : [$ofPdo[$driver][0] + 4, $ofPdo[$driver][1] + 4];
	$isTooMany = $isTooMany || ($kind !== 'codeigniter' && ($ours[0] > $most[0] || $ours[1] > $most[1]));
	echo "| $name | ", implode(' | ', $ours), " |\n";
}

echo "\n| each() on PDO | our round trips for an item, array | generator | time of a generator | its memory |\n";
echo "|---|---|---|---|---|\n";
foreach ($counters as $driver => $counter) {
	$own = $counter->each('pdo', $alone);
	$trips = array_map(static fn (Closure $import) => $counter->each('pdo', $import, 100) - $own, $imports);
	$db = Db::open('pdo', $counter->dsn);
	$fenced = Fenced::on($db->connection, $client);
	foreach ([10 => 21, 2000 => 3] as $items => $rounds) {
		$ratios = [];
		foreach (numbers($rounds) as $_) {
			$times = [];
			foreach ($imports as $import) {
				memory_reset_peak_usage();
				$memory = memory_get_usage();
				$start = hrtime(true);
				$import($db, $fenced, $items);
				$times[] = hrtime(true) - $start;
				$memory = memory_get_peak_usage() - $memory;
			}
			$ratios[] = $times[1] / $times[0];
		}
		sort($ratios);
		$row = [$driver, $items, ...$trips, $ratios[intdiv($rounds, 2)], ($memory ?? 0) / 1024];
		vprintf("| %s, %d items | %g | %g | %.1f × | %d KB |\n", $row);
	}
}

echo "\n| time beside wrapInTransaction(), on pgsql | run() | with once(), beside two nested | each(), generator |\n";
echo "|---|---|---|---|\n";
$lastId = 0;
$nextId = static function () use (&$lastId): int {
	return ++$lastId;
};
foreach ([10 => 51, 10_000 => 7] as $size => $rounds) {
	$manager = Db::entityManager(Server::fresh('pgsql')->dsn);
	$manager->getConnection()->executeStatement("INSERT INTO writes SELECT generate_series(3, $size), 0");
	$account = $manager->getRepository(Account::class)->findAll()[0];
	$credit = static fn (): int => $account->cents++;
	$fenced = Fenced::on($manager, $client);
	$bare = static fn () => $manager->wrapInTransaction($credit);
	$withOnce = static fn () => $fenced->run('a', static fn () => $fenced->once(['fee', $nextId()], $credit));
	$import = static fn () => $fenced->each('a', numbers(3), $credit);
	vprintf("| %d entities | %.2f × | %.2f × | %.2f × |\n", [
		$size,
		ratio(static fn () => $fenced->run('a', $credit), $bare, $rounds),
		ratio($withOnce, static fn () => $manager->wrapInTransaction($bare), $rounds),
		ratio($import, static fn () => [$bare(), $bare(), $bare()], $rounds),
	]);
}

$db = Db::open('pdo', Server::fresh('pgsql')->dsn);
$fenced = Fenced::on($db->connection, $client);
$asList = static fn () => $fenced->once(['fee', '2027-01', $nextId()], time(...));
$asString = static fn () => $fenced->once("fee:2027-01:{$nextId()}", time(...));
$ofList = $fenced->run('a', static fn () => ratio($asList, $asString, 201));
printf("\nonce() takes %.2f times as long with a list as with a string.\n", $ofList);
exit((int) $isTooMany);
