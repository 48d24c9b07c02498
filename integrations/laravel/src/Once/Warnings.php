<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Once;

use Illuminate\Database\Connection;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\Events\JobQueued;
use Illuminate\Support\Facades\Log;
use RedisLock\Laravel\Writes\ConnectionName;
use RedisLock\Laravel\Writes\ExemptTables;
use RedisLock\Pdo\Writes\Once;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Pdo\Writes\Statement;
use RedisLock\Pdo\Writes\StatementKind;
use RedisLock\Pdo\Writes\Unfinished;

/**
 * Logs what a callback does outside of its transaction. A failure in here never changes the outcome of once().
 *
 * @internal
 */
final class Warnings
{
	private const REMEDY = 'Or set after_commit on its queue connection, or call afterCommit()';

	/** @var list<self> those whose callback is running, outermost first */
	private static array $running = [];

	/** @var array<string, true> by text */
	private array $texts = [];

	public function __construct(private readonly string $connection)
	{
	}

	public static function afterPush(JobQueued $event): void
	{
		self::check(static function () use ($event): ?string {
			$queue = app('queue')->connection($event->connectionName);
			if ($queue instanceof DatabaseQueue && self::covers($queue->getDatabase())) {
				return null;
			}
			return sprintf(Once::EARLY_PUSH, $event->payload()['displayName'] ?? 'A job', self::REMEDY);
		});
	}

	public static function beforeStatement(Connection $db, string $sql): void
	{
		if (self::$running === [] || self::covers($db)) {
			return;
		}
		self::check(static function () use ($db, $sql): ?string {
			$statement = new Statement($sql, match ($db->getDriverName()) {
				'mysql', 'mariadb' => 'mysql',
				'pgsql' => 'pgsql',
				// It quotes names as SQL Server does.
				default => 'sqlite',
			});
			$mayWrite = in_array($statement->kind, [StatementKind::Write, StatementKind::Other], true);
			if (!$mayWrite || (new ExemptTables($db))->contains((string) $statement->table())) {
				return null;
			}
			return sprintf(Once::OTHER_CONNECTION, ConnectionName::of($db));
		});
	}

	public static function logSkip(string $id, ?Unfinished $mark): void
	{
		rescue(static fn () => Log::info(Once::SKIPPED, ['id' => $id]), report: false);
		// Only a job's last call fails it. One that works in pages skips the marks of release() by design.
		if ($mark !== null && $mark !== Unfinished::Released) {
			rescue(static fn () => Log::warning($mark->exception($id)->getMessage(), ['id' => $id]), report: false);
		}
	}

	public function watch(callable $callback): void
	{
		self::$running[] = $this;
		try {
			$callback();
		} finally {
			$this->stopWatching();
		}
	}

	/** After the transaction, because the log may be in the database. */
	public function log(string $id): void
	{
		// exit() skips a finally block.
		$this->stopWatching();
		foreach (array_keys($this->texts) as $text) {
			rescue(static fn () => Log::warning($text, ['id' => $id]), report: false);
		}
	}

	private function stopWatching(): void
	{
		self::$running = array_values(array_filter(self::$running, fn (self $one): bool => $one !== $this));
	}

	/** @param callable(): ?string $find gives the text of a warning for the innermost callback */
	private static function check(callable $find): void
	{
		$call = end(self::$running);
		// Unfenced::run() hides the scope, and another fiber does not have it.
		if ($call !== false && Scope::on($call->connection) !== []) {
			$text = rescue($find, report: false);
			if ($text !== null) {
				$call->texts[$text] = true;
			}
		}
	}

	private static function covers(Connection $db): bool
	{
		return in_array(ConnectionName::of($db), array_column(self::$running, 'connection'), true);
	}
}
