<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use Closure;
use PDO;
use RedisLock;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisServer;
use RemotePayments;
use RuntimeException;

/** One application with its servers. A victim is stopped at a step, while a long-lived worker makes the other calls. */
final class Shop
{
	public readonly Network $network;

	public readonly CounterDatabase $database;

	public int $trials = 0;

	private readonly string $folder;

	/** @var list<string> */
	private readonly array $files;

	private readonly Worker $others;

	/** @param array<string, string> $edits of the recipe */
	public function __construct(
		public readonly string $package,
		public readonly string $driver,
		private readonly RedisServer $redis,
		array $edits = [],
	) {
		$this->folder = getenv('TEST_WORK') . '/' . bin2hex(random_bytes(4));
		mkdir($this->folder);
		$this->files = [...Recipe::write($this->folder, $package, $edits), __DIR__ . '/RemotePayments.php'];
		$this->database = new CounterDatabase($driver);
		array_map($this->execute(...), [...Recipe::sql('CREATE TABLE prod'), ...Recipe::sql('CREATE TABLE inv')]);
		$servers = ['database' => $this->database->socket(), 'redis' => $redis->socket];
		$this->network = new Network($this->folder, $driver, $servers);
		$this->others = $this->start($servers + ['provider' => $this->network->sockets['others']], 600.0, false);
		$problem = $package === 'pdo' ? null : $this->call(['createQueue'])[0];
		if ($problem !== null) {
			throw new RuntimeException("The queue was not created: $problem");
		}
	}

	/** Loads the classes that the other calls have needed, so that a forked victim starts quickly. */
	public function preload(): void
	{
		array_map(class_exists(...), $this->call(['classes'])[0]);
	}

	public function execute(string $sql): void
	{
		$this->database->pdo->exec($sql);
	}

	/** @return list<array<string, mixed>> */
	public function rows(string $sql): array
	{
		return $this->database->pdo->query($sql)->fetchAll(PDO::FETCH_ASSOC);
	}

	public function value(string $sql): mixed
	{
		return $this->database->pdo->query($sql)->fetchColumn();
	}

	/** @return list<mixed> the answers */
	public function call(array ...$calls): array
	{
		$this->others->send($calls);
		return $this->finish($this->others);
	}

	/** Returns once the calls are done or the condition holds. The closure that it returns waits for their answers. */
	public function callUntil(Closure $condition, array ...$calls): Closure
	{
		$this->others->send($calls);
		$next = microtime(true) + 0.02;
		$isOver = function () use ($condition, &$next): bool {
			if (microtime(true) < $next) {
				return $this->others->isDone();
			}
			$next = microtime(true) + 0.02;
			return $this->others->isDone() || $condition();
		};
		$this->network->serveUntil($isOver, 'the other calls end or wait', $this->others->channel);
		return fn (): array => $this->finish($this->others);
	}

	/** @return Worker the victim, whose message the network now holds unless the call has ended before that step */
	public function runTo(int|string|null $step, array $call, float $ttl = 600.0): Worker
	{
		$this->network->holdAt($step);
		$victim = $this->start($this->network->sockets, $ttl, true);
		$victim->send([$call]);
		$isOver = fn (): bool => $this->network->isHolding() || $victim->isDone();
		$this->network->serveUntil($isOver, 'the victim reaches its step', $victim->channel);
		return $victim;
	}

	/** Lets the victim run to its end, and returns its answer. */
	public function resume(Worker $victim): mixed
	{
		$victim->signal(SIGCONT);
		if ($this->network->isHolding()) {
			$this->network->deliver();
		}
		$answer = $this->finish($victim)[0];
		$this->end($victim);
		return $answer;
	}

	/**
	 * Stops the victim's call at a step with one of these faults, each of which also ends its locks:
	 *
	 *   kill     SIGKILL, and the message never arrives
	 *   late     SIGKILL, and the message arrives after the other calls
	 *   pause    SIGSTOP, and Redis loses the locks, so the victim still believes that it holds them
	 *   expire   SIGSTOP until the locks' TTL has passed
	 *
	 * @param list<list<mixed>> $meanwhile the other calls. If one waits for the victim's rows, the victim goes on
	 * @return list<mixed>|null the answers of the victim and of those calls, or null if there is no such step
	 */
	public function interrupt(array $call, int|string $step, string $fault, array $meanwhile): ?array
	{
		$victim = $this->runTo($step, $call, $fault === 'expire' ? 1.0 : 600.0);
		if (!$this->network->isHolding()) {
			$this->end($victim);
			return null;
		}
		$this->trials++;
		$isKilled = $fault === 'kill' || $fault === 'late';
		$victim->signal($isKilled ? SIGKILL : SIGSTOP);
		if ($fault === 'kill') {
			$this->network->drop();
			$this->end($victim);
		}
		if ($fault === 'expire') {
			$this->network->serveUntil(fn (): bool => $this->locks() === [], 'the locks expire');
		}
		$this->loseLocks();
		$others = $this->callUntil($this->database->isBlocked(...), ...$meanwhile);
		if ($fault === 'late') {
			$this->network->deliver();
			$this->end($victim);
		}
		$answers = [$isKilled ? '!killed' : $this->resume($victim), ...$others()];
		$this->loseLocks();
		return $answers;
	}

	public function holdLock(string $name): RedisLock
	{
		// Each package has its own prefix, so learn it from a lock that the application takes.
		$victim = $this->runTo('UPDATE products', ['takeStock', 1]);
		$prefix = strstr($this->locks()[0], 'product:1', true);
		$this->resume($victim);
		$lock = $this->redis->client($prefix)->lock($name, 600.0);
		$lock->acquire(wait: 60.0);
		return $lock;
	}

	/** @return list<string> the keys of the locks that are held */
	private function locks(): array
	{
		return array_values(preg_grep('/(product|invoice):\d+$/D', $this->redis->connect()->command('KEYS', '*')));
	}

	private function loseLocks(): void
	{
		array_map(fn (string $key) => $this->redis->connect()->command('DEL', $key), $this->locks());
	}

	private function end(Worker $victim): void
	{
		$victim->kill();
		$this->network->serveUntil(fn (): bool => !$this->network->isBusy(), "the victim's connections end");
	}

	/** @return list<mixed> */
	private function finish(Worker $worker): array
	{
		$this->network->serveUntil($worker->isDone(...), 'a worker answers', $worker->channel);
		return $worker->answers();
	}

	/** @param array<string, string> $sockets */
	private function start(array $sockets, float $ttl, bool $isVictim): Worker
	{
		return new Worker(function () use ($sockets, $ttl): Application {
			array_map(static fn (string $file) => require $file, $this->files);
			ini_set('error_log', "$this->folder/log");
			RemotePayments::$socket = $sockets['provider'];
			return new App([
				'folder' => $this->folder,
				'database' => $this->database->settings($sockets['database']),
				// A held message must not time out on a busy machine.
				'redis' => "unix://$sockets[redis]?timeout=60",
				'ttl' => $ttl,
			]);
		}, $isVictim);
	}
}
