<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Driver;
use LogicException;
use Psr\Log\LoggerInterface;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Writes\Claim;
use RedisLock\Pdo\Writes\Once as Texts;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Pdo\Writes\Statement;
use RedisLock\Pdo\Writes\StatementKind;
use Throwable;

/**
 * One call of once(): its scope, what its callback has done, and the log lines for what its transaction does not cover.
 *
 * @internal
 */
final class OnceCall
{
	/** @var array<int, self> those whose statements are watched, outermost first */
	private static array $running = [];

	/** @var array<int, mixed>|null the entity managers that had entities before the callback; null: it has not begun */
	public ?array $managersInUse = null;

	public bool $hasWritten = false;

	/** The messages that the callback has dispatched with DispatchAfterCurrentBusStamp, and that have not gone out. */
	public int $deferred = 0;

	private readonly Scope $scope;

	private mixed $pdo = null;

	/** The class of a message that doctrine:// is about to insert. The next write shows on which connection. */
	private ?string $sending = null;

	/** @var array<string, true> by their text */
	private array $warnings = [];

	/** @param array<Claim> $claims */
	public function __construct(
		public readonly string $id,
		public readonly string $connection,
		array $claims,
		private readonly Databases $databases,
		private readonly ?LoggerInterface $logger,
	) {
		$this->scope = Scope::open($claims, [$connection]);
	}

	/** @return array<self> those whose callback has called us, unless through Unfenced::run() */
	public static function current(): array
	{
		$applies = static fn (self $call): bool => $call->managersInUse !== null
			&& in_array($call->scope, Scope::on($call->connection), true);
		return array_filter(self::$running, $applies);
	}

	/** For each statement of each connection. */
	public static function beforeStatement(string $sql, Driver\Connection $session): void
	{
		if (self::$running === []) {
			return;
		}
		try {
			// Any dialect tells a write from a read, and another connection may have any driver.
			[$native, $statement] = [$session->getNativeConnection(), new Statement($sql, 'pgsql')];
		} catch (CannotFenceException | LogicException) {
			// The text is too large, or a driver of DBAL 3 hides its connection.
			return;
		}
		$covering = array_filter(self::$running, static fn (self $call): bool => $call->pdo === $native);
		foreach ($statement->kind === StatementKind::Read ? [] : $covering as $call) {
			$call->hasWritten = true;
		}
		foreach ($statement->kind === StatementKind::Write ? self::current() : [] as $call) {
			if ($covering === []) {
				$call->warnOfWrite($statement, $native);
			}
			$call->sending = null;
		}
	}

	public function watch(Connection $db): void
	{
		$this->pdo = $db->getNativeConnection();
		self::$running[spl_object_id($this)] = $this;
	}

	public function beforeCallback(Connection $db): void
	{
		$this->managersInUse = array_filter(array_map(array_filter(...), $this->databases->loadedEntities()));
		$this->watch($db);
	}

	public function beforeSend(string $class, bool $isToDatabase): void
	{
		if ($isToDatabase) {
			$this->sending = $class;
		} else {
			$remedy = "Or route it to doctrine://$this->connection, which commits with once()";
			$this->warnings[sprintf(Texts::EARLY_PUSH, $class, $remedy)] = true;
		}
	}

	public function logSkip(?Throwable $unfinished): void
	{
		$this->log('info', Texts::SKIPPED);
		if ($unfinished !== null) {
			$this->log('warning', $unfinished->getMessage());
		}
	}

	/** The warnings wait for this, because a log in the database would be rolled back with the callback. */
	public function end(): void
	{
		$this->scope->close();
		unset(self::$running[spl_object_id($this)]);
		[$warnings, $this->warnings, $this->pdo] = [$this->warnings, [], null];
		foreach (array_keys($warnings) as $warning) {
			$this->log('warning', $warning);
		}
	}

	public function log(string $level, string $line): void
	{
		try {
			$this->logger?->log($level, $line, ['id' => $this->id]);
		} catch (Throwable) {
			// A log that fails must not change the outcome.
		}
	}

	private function warnOfWrite(Statement $statement, mixed $native): void
	{
		if ($this->sending !== null) {
			$this->beforeSend($this->sending, isToDatabase: false);
		} elseif (!in_array($statement->table(), $this->databases->unfencedTables, true)) {
			$this->warnings[sprintf(Texts::OTHER_CONNECTION, $this->databases->nameOf($native))] = true;
		}
	}
}
