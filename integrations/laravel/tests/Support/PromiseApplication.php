<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use Closure;
use Illuminate\Support\Arr;
use Illuminate\Support\Facades\DB;
use PDO;
use RedisLock\Laravel\Fenced;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Pdo\Tests\Promise\Application;
use RedisLock\Pdo\Tests\Promise\SetUp;

require_once __DIR__ . '/../../../pdo/tests/Promise/load.php';

final class PromiseApplication implements Application
{
	private bool $isFenced = false;

	private SetUp $setUp;

	/** @param Closure(Closure, array): mixed $dispatch runs a job with this middleware */
	public function __construct(private readonly CounterDatabase $database, private readonly Closure $dispatch)
	{
		config(['database.default' => 'main', 'redislock.unfenced_tables' => ['audit']]);
	}

	public function judge(): PDO
	{
		return $this->database->pdo;
	}

	public function connect(SetUp $setUp): void
	{
		$this->setUp = $setUp;
		$settings = ['options' => $setUp->pdoOptions(), 'charset' => 'utf8'] + $this->database->settings();
		$server = Arr::only($settings, 'database');
		$replica = $setUp->hasReplica ? ['read' => $server, 'write' => $server] : [];
		config(['database.connections.main' => $settings + $replica]);
		$setUp->applyTo(DB::getPdo());
	}

	public function disconnect(): void
	{
		DB::purge('main');
	}

	public function runJob(Closure $job, bool $isFenced): mixed
	{
		$this->isFenced = $isFenced;
		return ($this->dispatch)($job, $isFenced ? [Fenced::writes('a')] : []);
	}

	public function refuses(string $setUp, string $program): bool
	{
		return $setUp === 'a statement class'
			|| (str_starts_with($setUp, 'unbuffered') && str_contains($program, 'RETURNING'));
	}

	public function write(string $sql, array $values = []): int
	{
		return DB::affectingStatement($sql, $values);
	}

	public function exec(string $sql): void
	{
		DB::unprepared($sql);
	}

	public function rows(string $sql): array
	{
		return array_map(get_object_vars(...), DB::selectFromWriteConnection($sql));
	}

	public function cursor(string $sql): iterable
	{
		foreach (DB::cursor($sql) as $row) {
			yield (array) $row;
		}
	}

	public function transaction(Closure $work): mixed
	{
		return DB::transaction($work);
	}

	public function once(string $id, Closure $callback): void
	{
		if ($this->isFenced) {
			Fenced::once($id, $callback);
		} elseif ($this->setUp->needsCommit) {
			$this->transaction($callback);
		} else {
			$callback();
		}
	}

	public function lastInsertId(): string
	{
		return DB::getPdo()->lastInsertId();
	}

	public function pdo(): PDO
	{
		return DB::getPdo();
	}
}
