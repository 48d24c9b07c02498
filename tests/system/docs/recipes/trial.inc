<?php

/* Runs the function of a recipe in other processes, which the test can pause and kill at a statement. */

declare(strict_types=1);

require_once __DIR__ . '/../../../php/include/process.inc';
require_once __DIR__ . '/../../../../integrations/pdo/tests/docs.inc';

final class RecipeTrial
{
	/** Defines $db and pause(). The process pauses once, at the first place that begins with $pauseAt. */
	private const PRELUDE = <<<'PHP'
		[$folder, $dsn, $pauseAt] = $argument;
		require "$folder/../../../../integrations/pdo/tests/docs.inc";
		require "$folder/../races/Statement.php";
		require "$folder/../races/Connection.php";
		function pause(): void
		{
			tell('paused');
			hear();
		}
		$db = new RedisLock\Tests\Races\Connection($dsn, true, function (string $place) use (&$pauseAt): void {
			if ($pauseAt !== null && str_starts_with($place, $pauseAt)) {
				$pauseAt = null;
				pause();
			}
		});
		PHP;

	public readonly RedisServer $server;
	public readonly RedisLock\Client $client;
	public readonly PDO $db;
	private readonly string $dsn;

	/** @param string $code defines the recipe's functions */
	public function __construct(private readonly string $code, string $tables)
	{
		$this->server = RedisServer::start();
		$this->client = $this->server->client('redislock:', timeout: 30.0);
		$this->dsn = 'sqlite:' . tempnam(getcwd(), 'recipe');
		$this->db = new PDO($this->dsn);
		$this->db->exec("PRAGMA synchronous = OFF; $tables");
		RedisLock\Pdo\Schema::create($this->db);
	}

	/** The process prints the result of the expression $call, or the class of its exception. */
	public function start(string $call, ?string $pauseAt = null): Worker
	{
		// A wait must not run out on a busy machine.
		$code = preg_replace('/\bwait: [\d.]+/', 'wait: 60.0', $this->code);
		$report = "try { echo $call; } catch (Exception \$thrown) { echo \$thrown::class; }";
		return new Worker(self::PRELUDE . "\n$code\n$report", [__DIR__, $this->dsn, $pauseAt], [
			'redislock.servers' => $this->server->dsn(),
			'redislock.timeout' => '30',
		]);
	}

	public function run(string $call): string
	{
		return $this->start($call)->end()['output'];
	}

	/** @param ?string $at "before SQL" or "after SQL"; null if $call pauses by itself */
	public function pause(string $call, ?string $at = null): Worker
	{
		$worker = $this->start($call, $at);
		same('paused', $worker->hear(), "$call pauses $at");
		return $worker;
	}

	public function resume(Worker $worker): string
	{
		$worker->tell('go');
		return $worker->end()['output'];
	}

	/** Kills the process, and ends its locks as their TTL would. */
	public function kill(Worker $worker, string ...$locks): void
	{
		$worker->signal('KILL');
		same(137, $worker->end()['status'], 'the process is killed');
		array_map($this->client->forceRelease(...), $locks);
	}

	public function awaitWaiter(string $lock): void
	{
		wait_until(fn () => $this->client->inspect($lock)['waiters'], "a process waits for $lock");
	}

	/** @return list<mixed> */
	public function column(string $query): array
	{
		return $this->db->query($query)->fetchAll(PDO::FETCH_COLUMN);
	}
}
