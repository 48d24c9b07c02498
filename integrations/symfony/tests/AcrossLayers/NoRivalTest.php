<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use Closure;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\NoRival\Application;
use RedisLock\Symfony\Tests\NoRival\Database;
use RedisLock\Symfony\Tests\NoRival\Kernel;
use RedisLock\Symfony\Tests\NoRival\Neighbor;
use RedisLock\Symfony\Tests\NoRival\Outcome;
use RedisLock\Symfony\Tests\NoRival\Program;
use RedisLock\Symfony\Tests\Support\Redis;
use RuntimeException;
use Throwable;

/**
 * No rival, no difference: a program whose lock nobody else takes ends as it does under Symfony's own lock.
 *
 * TEST_SEED is the seed of the first program, and TEST_PROGRAMS their number. A failure names the seed of its program.
 * To add a step, name it in NoRival/Program, and perform it in NoRival/Steps.
 */
#[Group('fence')]
final class NoRivalTest extends TestCase
{
	/**
	 * The only intended differences, by the situation that Steps has noted. A text is that of a refusal, up to which
	 * the traces must be equal. With null, only the deferred messages may differ.
	 */
	private const INTENDED = [
		// The transaction would commit after the lock's release.
		'run() in a transaction' => 'run() cannot start inside a transaction',
		// Each duplicate would save that change again, and discarding it could lose real work.
		'duplicate of once()' => 'changed before once()',
		// The message follows the commit and not the handler's outcome, because a retry skips the callback.
		'deferred in once()' => null,
		// run() counts as a bus, so the message waits for the release, and is dropped if the callback fails.
		'deferred in run()' => null,
	];

	private Redis $redis;
	private Database $database;

	/** @var list<Neighbor> */
	private array $neighbors = [];

	protected function tearDown(): void
	{
		foreach ($this->neighbors as $neighbor) {
			$neighbor->stop();
		}
		$this->redis->kill();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testProgramsEndAsUnderSymfonysOwnLock(string $driver): void
	{
		$this->redis = new Redis();
		$this->database = new Database($driver);
		[$control, $ours] = [$this->processes(hasBundle: false), $this->processes(hasBundle: true)];
		$this->database->create($control[0]);
		$first = (int) (getenv('TEST_SEED') ?: 29);
		$count = (int) (getenv('TEST_PROGRAMS') ?: (getenv('TEST_LONG') ? 210 : 28));
		$differences = [];
		$equal = 0;
		for ($seed = $first; $seed < $first + $count; $seed++) {
			$program = new Program($seed);
			foreach (['no fault', 'restart', 'expiry', 'outage', 'neighbor'] as $setting) {
				$expected = $this->execute($program, $setting, ...$control);
				$actual = $this->execute($program, $setting, ...$ours);
				if ($expected->comparable() === $actual->comparable()) {
					$equal++;
				} elseif (!self::isIntended($expected, $actual)) {
					$differences[] = "$setting, $program\n" . self::describe($expected, $actual);
					break;
				}
			}
		}
		$this->assertSame('', implode("\n", $differences));
		$least = $count < 10 ? 0 : intdiv(10 * $count, 3);
		$this->assertGreaterThanOrEqual($least, $equal, 'Intended differences must stay rare.');
	}

	/** @return array{Application, Neighbor} */
	private function processes(bool $hasBundle): array
	{
		$socket = substr($this->redis->symfonyDsn(), strlen('redis://'));
		$app = new Application(new Kernel($hasBundle, $this->database->connection, $socket));
		return [$app, $this->neighbors[] = new Neighbor($app)];
	}

	/** Delivers the program twice, as a client or a queue may, and then handles the messages that it has sent. */
	private function execute(Program $program, string $setting, Application $app, Neighbor $neighbor): Outcome
	{
		$this->database->reset();
		$steps = 0;
		$isPending = $setting !== 'no fault';
		$outcome = new Outcome(function () use ($program, $setting, $app, $neighbor, &$steps, &$isPending): void {
			if ($isPending && $steps++ >= $program->moment) {
				$isPending = !match ($setting) {
					'restart' => $this->restart($app),
					'expiry' => $this->expire($app),
					'outage' => $this->planOutage($app),
					'neighbor' => $this->meet($neighbor, $program, $app),
				};
			}
		});
		$app->steps->outcome = $outcome;
		try {
			$app->deliver($program);
			$app->deliver($program);
			$isPending = false;
			$outcome->aroundNextStep = null;
			$app->consume('later');
		} catch (Throwable $crash) {
			$side = get_debug_type($app->steps->locks);
			throw new RuntimeException("A worker with $side has crashed: $setting, $program", 0, $crash);
		}
		array_push($outcome->trace, ...$neighbor->finish());
		$outcome->tables = $this->database->dump();
		return $outcome;
	}

	private function restart(Application $app): true
	{
		$this->redis->kill();
		$this->redis->start();
		$app->steps->locks->noticeLoss();
		return true;
	}

	/** Unlike a restart, this leaves the holder's own fencing token in Redis. */
	private function expire(Application $app): true
	{
		$keys = explode("\n", $this->redis->command('KEYS', '*'));
		foreach (preg_grep('/}:redislock:fence/', $keys, PREG_GREP_INVERT) as $key) {
			$this->redis->command('PEXPIREAT', $key, '1');
		}
		$app->steps->locks->noticeLoss();
		return true;
	}

	/** The lease has run out, and Redis stays away for the whole next step. */
	private function planOutage(Application $app): true
	{
		$app->steps->outcome->aroundNextStep = function (Closure $step) use ($app): mixed {
			$this->expire($app);
			$this->redis->kill();
			try {
				return $step();
			} finally {
				$this->redis->start();
			}
		};
		return true;
	}

	/** @return bool false: not now, because SQLite has one writer at a time, whatever the lock */
	private function meet(Neighbor $neighbor, Program $program, Application $app): bool
	{
		$isSqlite = $this->database->driver === 'sqlite';
		if ($isSqlite && $app->steps->db->isTransactionActive()) {
			return false;
		}
		$neighbor->start();
		if ($isSqlite || !$program->isNeighborSlow) {
			$neighbor->commit();
		}
		return true;
	}

	private static function isIntended(Outcome $expected, Outcome $actual): bool
	{
		$met = array_intersect_key(self::INTENDED, $actual->situations);
		foreach ($actual->errors as $place => $error) {
			foreach (array_filter($met) as $refusal) {
				if (str_contains($error, $refusal)) {
					return array_slice($expected->trace, 0, $place) === array_slice($actual->trace, 0, $place);
				}
			}
		}
		$withoutMails = static fn (Outcome $one): array => ['mails' => []] + $one->comparable();
		return in_array(null, $met, true) && $withoutMails($expected) === $withoutMails($actual);
	}

	private static function describe(Outcome $expected, Outcome $actual): string
	{
		$text = '';
		foreach ($expected->comparable() as $name => $lines) {
			if ($lines !== $actual->comparable()[$name]) {
				$text .= "  $name under Symfony's lock: " . implode(' | ', $lines) . "\n";
				$text .= "  $name under ours: " . implode(' | ', $actual->comparable()[$name]) . "\n";
			}
		}
		return $text . '  our errors: ' . implode(' | ', array_unique($actual->errors)) . "\n";
	}
}
