<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use Closure;
use PDO;
use PDOException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Dialect\Dialect;
use RedisLock\Pdo\Dialect\MySql;
use RedisLock\Pdo\Dialect\Seen;
use RedisLock\Pdo\Dialect\TenantTag;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\Sql\Sql;
use RedisLock\Pdo\Sql\Statement;
use RedisLock\Pdo\StaleFenceException;
use Throwable;
use WeakMap;

/**
 * The fence table as one connection sees it. A holder first claims its row, and then checks it with each commit.
 *
 * A claim locks the row exclusively, and a check keeps a shared lock on it until the commit. An old holder's
 * transaction therefore either commits before its successor's claim, and so before the successor's first read, or
 * fails. A claim and a checked commit are each sent as one message, so a client that pauses does not keep the row
 * locked.
 *
 * A database cluster only compares the rows that two transactions write, so there the check also writes its row.
 * On MySQL, each commit counts in that row, which tells a later holder whether its snapshot lacks a commit.
 *
 * @internal
 */
final class FenceTable
{
	private const CLAIM_ATTEMPTS = 10;

	/** Without a limit, a paused holder would keep the rows of a write that autocommit had freed. */
	public const IDLE_SECONDS = 5;

	public const ROW_SECURITY = 'add a policy for this role alone that gives it access to all rows of %s. '
		. 'Disabling row-level security would also open that table to every other role that has rights to it';

	/** @var WeakMap<self, true>|null those of all MySQL connections in this process */
	private static ?WeakMap $onMySql = null;

	public readonly RawConnection $raw;

	private readonly Dialect $dialect;

	/** @var array{list<string>, list<string>} */
	private readonly array $aroundWrite;

	/** @var WeakMap<Claim, array<int, list<string>>> the long and the short check, which each write of its job sends */
	private WeakMap $checks;

	/** Whether a holder has needed LockRow's long form. Later ones skip the short one, whose failure may be logged. */
	private bool $needsLongForm = false;

	/**
	 * @param string $howToCreate the framework's way to create the table
	 * @param string|null $address equal for sessions that were opened with the same settings; null: not known
	 */
	public function __construct(
		PDO $pdo,
		private readonly string $name,
		string $howToCreate,
		private readonly ?string $address = null,
	) {
		$this->raw = new RawConnection($pdo, $name, $howToCreate);
		$this->dialect = $this->raw->dialect;
		$this->checks = new WeakMap();
		$this->aroundWrite = $this->dialect->aroundWrite(self::IDLE_SECONDS);
		if ($this->raw->driver === 'mysql') {
			self::$onMySql ??= new WeakMap();
			self::$onMySql[$this] = true;
		}
	}

	/**
	 * Shuts out earlier holders, in a transaction of its own.
	 *
	 * @param array<Claim> $claims
	 * @param bool $thenBegin as for Dialect::aroundClaim()
	 * @param list<string> $then statements that follow, in the same message unless a replica must catch up first
	 */
	public function claim(array $claims, bool $thenBegin, array $then = []): void
	{
		$this->raw->forgetRole();
		$this->raw->route();
		[$begin, $end] = $this->dialect->aroundClaim($thenBegin && !$this->raw->hasReplica());
		$end = [...$end, ...($this->raw->hasReplica() ? [] : $then)];
		$stored = $this->storedBefore($claims);
		$send = function (bool $short, bool $again) use ($claims, $stored, $begin, $end): void {
			if ($again && $this->dialect::SURVIVES_ASSERTION) {
				// Stay in the transaction, because a new one on MySQL would lack the caller's SET TRANSACTION.
				$begin = [];
			} elseif ($again) {
				$this->raw->rollBack(isOurs: true);
			}
			$this->raw->send([...$begin, ...$this->claiming($claims, $stored, $short), ...$end]);
		};
		for ($attempt = 1;; $attempt++) {
			try {
				$this->tryShortForm($claims, $send);
				break;
			} catch (Throwable $problem) {
				$this->raw->rollBack(isOurs: true);
				$isConflict = $problem instanceof PDOException && $this->dialect->isConflict($problem);
				if (!$isConflict || $attempt === self::CLAIM_ATTEMPTS) {
					throw $this->raw->missingOr($this->refusalOr($problem, $claims, $stored));
				}
				// A node of a cluster may need time to apply the other transaction. All pauses add up to a second.
				usleep(1000 << $attempt);
			}
		}
		foreach ($claims as $claim) {
			$claim->storedIn[$this->place()] = true;
			$this->raw->awaitReplica($claim->resource, $claim->fence);
		}
		if ($this->raw->hasReplica()) {
			$this->raw->send($then);
		}
	}

	/**
	 * Called after a schema switch, after which the table's name may refer to another table.
	 *
	 * @param iterable<Claim, mixed> $claims those that this session has committed
	 */
	public function schemaChanged(iterable $claims): void
	{
		foreach ($this->raw->hasRoute() ? $claims : [] as $claim => $_) {
			// Forget where the claim is stored. The cached route may predate a switch that happened before the job, and
			// would then name a table that never had the claim.
			unset($claim->storedIn[$this->place()]);
		}
		$this->raw->schemaChanged();
	}

	/**
	 * Claims inside the open transaction, which then holds the rows and needs no check. A refusal leaves it usable.
	 *
	 * @param array<Claim> $claims
	 */
	public function claimInTransaction(array $claims): void
	{
		foreach (Claim::sorted($claims) as $claim) {
			try {
				$raise = $claim->tag === TenantTag::NONE ? null : fn (): Seen => $this->raiseTagged($claim);
				RowCheck::run($this->raw->pdo(), $this->dialect, $claim->resource, $claim->fence, $raise);
				$largest = $this->largest($claim->olderResources(), lock: true);
				if ($this->raw->driver === 'pgsql' && $claim->olderResources() !== []) {
					// A clean-up may have deleted the older row since RowCheck read the floor. A plain read is enough,
					// because locking that row has failed if it was deleted after the snapshot.
					$largest = max($largest, $this->dialect->row($this->raw->pdo(), '')[0] ?? 0);
				}
			} catch (StaleFenceException $stale) {
				$largest = $stale->largest;
			} catch (PDOException $problem) {
				throw $this->raw->missingOr($problem);
			}
			if ($largest > $claim->fence) {
				throw new StaleFenceException($claim->name, $claim->fence, $largest);
			}
		}
	}

	/**
	 * As claimInTransaction(), for a transaction that calls record() and checkFloor() before it commits.
	 *
	 * MySQL cannot read the floor or an older row here: a plain read would make the transaction's snapshot, and a
	 * locking read of an absent row would lock its gap, and so block the first claims of other names. It
	 * also only locks a row that exists, because our own write would hide the snapshot's version from missesCommits().
	 *
	 * @param array<Claim> $claims
	 * @return array{array<int, Claim>, list<Claim>} those that need checkFloor(), by object id, and those for record()
	 */
	public function claimDeferringFloor(array $claims): array
	{
		$stored = $this->raw->hasRoute() ? $this->storedBefore($claims) : [];
		if ($stored !== []) {
			if ($this->raw->driver === 'sqlite') {
				// Write before reading, because SQLite only waits for another writer in a transaction that has not read
				// yet.
				$this->raw->send([$this->touch(reset($stored))]);
			}
			$this->hold($stored);
		}
		[$floorUnread, $unrecorded] = [[], []];
		foreach (Claim::sorted($claims) as $claim) {
			if ($this->raw->driver !== 'mysql') {
				$this->raw->withRights(fn () => $this->claimInTransaction([$claim]));
				continue;
			}
			[$isRecorded, $mayBeNew] = $this->lockOnMySql($claim);
			if (!$isRecorded) {
				$unrecorded[] = $claim;
			}
			if (($mayBeNew || $claim->olderResources() !== []) && !$this->checkFloorIfOld($claim, $mayBeNew)) {
				$floorUnread[spl_object_id($claim)] = $claim;
			}
		}
		return [$floorUnread, $unrecorded];
	}

	/** @param array<Claim> $claims results of claimDeferringFloor() */
	public function record(array $claims): void
	{
		// A transaction can have thousands, and a message has a limited size.
		foreach (array_chunk(Claim::sorted($claims), 100) as $some) {
			$records = array_map(fn (Claim $claim): array => $this->row($claim)->record(), $some);
			$this->raw->send([...array_merge(...$records), ...$this->touches($some)]);
		}
	}

	/** @param array<Claim> $claims results of claimDeferringFloor() */
	public function checkFloor(array $claims): void
	{
		foreach ($claims as $claim) {
			$largest = $this->largest(['', ...$claim->olderResources()], lock: true);
			if ($largest > $claim->fence) {
				throw new StaleFenceException($claim->name, $claim->fence, $largest);
			}
		}
	}

	/**
	 * Whether another holder has claimed or committed since MySQL's open transaction took its snapshot. If it has none
	 * yet, this takes it. Call it between claimDeferringFloor() and record().
	 */
	public function missesCommits(Claim $claim): bool
	{
		$seen = $this->row($claim)->read($this->raw->pdo(), lock: false);
		return $seen[0] !== $claim->fence && $seen !== $this->row($claim)->read($this->raw->pdo(), lock: true);
	}

	/**
	 * Throws if the table is missing. It gives an open transaction no snapshot, and does not claim.
	 *
	 * @throws CannotFenceException
	 */
	public function assertExists(): void
	{
		$pdo = $this->raw->pdo();
		try {
			if ($this->raw->driver === 'mysql' || !$this->raw->inTransaction()) {
				$this->raw->probe($this->dialect->selectNothing());
			} elseif ($this->raw->driver === 'pgsql') {
				Sql::run($pdo, "LOCK TABLE $this->name IN ACCESS SHARE MODE");
			} else {
				// Do not run it, because SQLite only waits for another writer in a transaction that has not read yet.
				$pdo->prepare($this->dialect->selectNothing());
			}
		} catch (PDOException $problem) {
			throw $this->raw->missingOr($problem);
		}
	}

	/** Whether the claim has been committed to this table, and no successor has replaced it. */
	public function contains(Claim $claim): bool
	{
		return $this->largest([], lock: false, own: $claim) === $claim->fence;
	}

	/**
	 * Checks the claims before a statement that may commit by itself. This cannot keep a successor out.
	 *
	 * @param array<Claim> $claims
	 */
	public function peek(array $claims): void
	{
		// Use a locking read in a MySQL transaction, because a plain read would create the transaction's snapshot.
		$lock = $this->raw->driver === 'mysql' && $this->raw->inTransaction();
		$this->compareWithRights($claims, $lock);
	}

	/**
	 * Checks early, and keeps successors out until the open transaction ends. A refusal leaves that usable.
	 *
	 * @param array<Claim> $claims
	 */
	public function hold(array $claims): void
	{
		$this->raw->send($this->touches($claims));
		$this->compareWithRights($claims, lock: true);
	}

	/**
	 * As hold(), in one message, for a COMMIT that somebody else sends next. After a failure, roll back and ask
	 * refusalOr().
	 *
	 * @param array<Claim> $claims
	 * @param bool $isLast false if other code runs before the commit, which then checks again
	 */
	public function checkBeforeCommit(array $claims, bool $isLast = true): void
	{
		$this->sendChecks($claims, [], mayHaveOtherRole: true, counts: $isLast);
	}

	/**
	 * Returns the text of a script with the check inside its transaction, or null if it has no place for one.
	 *
	 * @param array<Claim> $claims
	 */
	public function addCheck(Statement $statement, array $claims): ?string
	{
		$script = new Script($statement, $this->raw);
		$place = $script->placeOfCheck();
		if ($place === null) {
			return null;
		}
		$checks = $this->checksOfCommit($claims);
		if ($script->maySwitchSchema()) {
			$checks = $this->dialect->inCurrentSchema($this->raw->pdo(), $checks);
		}
		// Add no line break, so that the line numbers in the server's messages stay the same.
		return substr_replace($statement->text->sql, implode('; ', $checks) . ';', $place, 0);
	}

	/**
	 * Commits the open transaction if no later holder has claimed. After any failure it is rolled back.
	 *
	 * @param array<Claim> $claims
	 * @param array<Claim> $floorUnread as for checkFloor()
	 * @param array<Claim> $unrecorded as for record()
	 */
	public function commit(array $claims, array $floorUnread, array $unrecorded = []): void
	{
		try {
			$this->record($unrecorded);
			$this->checkFloor($floorUnread);
		} catch (Throwable $problem) {
			$this->raw->rollBack();
			throw $problem;
		}
		// Assume that the role may have changed, because a function or a statement that bypassed us can change it.
		$this->checkAndCommit($claims, [], mayHaveOtherRole: true, isOurs: false);
	}

	/**
	 * Runs a write that would autocommit in a transaction, so that it can be checked.
	 *
	 * @template T
	 * @param array<Claim> $claims
	 * @param Closure(): T $write false is a failure, as PDO reports it without exceptions
	 * @param bool $checksFirst as Statement::needsCheckFirst()
	 * @return T
	 */
	public function autocommit(array $claims, Closure $write, bool $checksFirst = false): mixed
	{
		if ($this->raw->driver === 'sqlite' && $this->raw->pdo()->getAttribute(PDO::ATTR_PERSISTENT)) {
			$work = fn (): mixed => $this->writeAndCheck($claims, $write, $checksFirst);
			return SqliteTransaction::announce($this->raw, $work);
		}
		return $this->writeAndCheck($claims, $write, $checksFirst);
	}

	/**
	 * Returns the statements that check the claims in a transaction which somebody else commits. After a failure, roll
	 * back and ask refusalOr().
	 *
	 * @param array<Claim> $claims
	 * @return list<string>
	 */
	public function checksOfCommit(array $claims): array
	{
		return [...$this->counts($claims), ...$this->checksWithRights($claims)];
	}

	/** Whether a check fails with such an error after a successor's claim. */
	public function mayBeRefusal(Throwable $problem): bool
	{
		return $problem instanceof PDOException
			&& ($this->dialect->isFailedAssertion($problem) || $this->dialect->isConflict($problem));
	}

	/**
	 * Returns the rejection that lies behind a database error, or else the error itself. It reads the table, because
	 * the server's error names neither the row nor its fencing token, and above READ COMMITTED only reports a conflict.
	 *
	 * @param array<Claim> $claims
	 * @param array<Claim> $stored those of them whose fences the table should have
	 */
	public function refusalOr(Throwable $problem, array $claims, array $stored): Throwable
	{
		if (!$this->mayBeRefusal($problem)) {
			return $problem;
		}
		$hasFailed = $problem instanceof PDOException && $this->dialect->isFailedAssertion($problem);
		return $this->raw->withRights(function () use ($problem, $claims, $stored, $hasFailed): Throwable {
			foreach ($claims as $claim) {
				$largest = $this->largest([...$claim->olderResources(), ''], lock: false, own: $claim);
				if ($largest > $claim->fence || ($largest < $claim->fence && in_array($claim, $stored, true))) {
					return $this->refusal($claim, $largest);
				}
			}
			// The role or the setting that hid the row may have ended with the transaction.
			return $hasFailed && $this->dialect->hasRowSecurity($this->raw->pdo(), forThisRole: false)
				? $this->hiddenRow()
				: $problem;
		}, isCheck: true, mayHaveOtherRole: true);
	}

	/** @param array<Claim> $claims */
	private function writeAndCheck(array $claims, Closure $write, bool $checksFirst): mixed
	{
		[$begin, $then] = $this->aroundWrite;
		$result = false;
		try {
			$this->raw->send($begin);
			if ($checksFirst) {
				$this->hold($claims);
				$claims = [];
			}
			return $result = $write();
		} finally {
			if ($result === false) {
				$this->raw->rollBack($then, isOurs: true);
			} else {
				$this->checkAndCommit($claims, $then, $this->raw->hasLeftRole(), isOurs: true);
			}
		}
	}

	/**
	 * @param array<Claim> $claims
	 * @param list<string> $then statements to run after the commit
	 * @param bool $isOurs false if the application has begun the transaction
	 */
	private function checkAndCommit(array $claims, array $then, bool $mayHaveOtherRole, bool $isOurs): void
	{
		try {
			if ($this->raw->endsThroughPdo($isOurs)) {
				$this->sendChecks($claims, [], $mayHaveOtherRole);
				if (!$this->raw->pdo()->commit()) {
					throw new PDOException((string) $this->raw->pdo()->errorInfo()[2]);
				}
			} else {
				// A bare COMMIT keeps the meaning that the application's settings give it.
				$this->sendChecks($claims, [$isOurs ? $this->dialect::COMMIT : 'COMMIT', ...$then], $mayHaveOtherRole);
			}
		} catch (Throwable $problem) {
			$this->raw->rollBack($then, $isOurs);
			throw $this->refusalOr($problem, $claims, stored: $claims);
		}
	}

	/**
	 * @param array<Claim> $claims
	 * @param list<string> $then statements that follow in the same message
	 * @param bool $counts whether this check counts the commit
	 */
	private function sendChecks(array $claims, array $then, bool $mayHaveOtherRole, bool $counts = true): void
	{
		if (!$this->dialect::SURVIVES_ASSERTION) {
			// On PostgreSQL, a failed short form would lose the transaction, and no commit is counted.
			$checks = $mayHaveOtherRole ? $this->checksWithRights($claims) : $this->checks($claims, short: false);
			$this->raw->send([...$checks, ...$then]);
			return;
		}
		$send = function (bool $short, bool $again) use ($claims, $then, $mayHaveOtherRole, $counts): void {
			$checks = $mayHaveOtherRole ? $this->checksWithRights($claims, $short) : $this->checks($claims, $short);
			$this->sendCounted($counts && !$again ? $claims : [], [...$checks, ...$then]);
		};
		$this->tryShortForm($claims, $send);
	}

	/**
	 * Sends LockRow's short form, and the long one if its check fails.
	 *
	 * @param array<Claim> $claims
	 * @param Closure(bool, bool): mixed $send is told whether to send the short form, and whether that has just failed
	 */
	private function tryShortForm(array $claims, Closure $send): void
	{
		if ($this->needsLongForm || array_diff(array_column($claims, 'tag'), [TenantTag::NONE]) === []) {
			$send(false, false);
			return;
		}
		try {
			// @: with PDO::ERRMODE_WARNING, another tenant's token would cause a warning.
			@$send(true, false);
		} catch (PDOException $problem) {
			if (!$this->dialect->isFailedAssertion($problem)) {
				throw $problem;
			}
			$send(false, true);
			$this->needsLongForm = true;
		}
	}

	/**
	 * @param array<Claim> $claims
	 * @param array<Claim> $stored as for refusalOr()
	 * @return list<string> the statements inside the transaction of claim()
	 */
	private function claiming(array $claims, array $stored, bool $short): array
	{
		// First check that earlier claims are still there. If a failover has lost one, claiming again would hide that
		// an earlier holder could write in the meantime.
		$statements = $this->checks($stored, $short);
		foreach (Claim::sorted($claims) as $claim) {
			array_push($statements, ...$this->row($claim)->record($short));
		}
		$statements = [...$statements, ...$this->checks($claims, $short)];
		// The floor is read last, because a clean-up raises the floor before it deletes one of these rows.
		foreach ($claims as $claim) {
			$statements[] = $this->dialect->assertion('', "<= $claim->fence", lock: false);
		}
		return $statements;
	}

	private function raiseTagged(Claim $claim): Seen
	{
		$row = $this->row($claim);
		$this->raw->send([...$row->record(), ...$this->touches([$claim])]);
		$stored = $this->dialect->readLocked($this->raw->pdo(), $claim->resource);
		// Each claim but the first counts in the row. So does every one in a cluster.
		$mayBeNew = $stored === [$claim->fence, $claim->tag] || $this->raw->session()->isCluster;
		return new Seen($row->largest($this->raw->pdo(), lock: true, row: $stored), $mayBeNew);
	}

	/**
	 * Reads the floor now if the token is old enough to be below it, so that the job learns of a rejection at once. The
	 * clock only decides when the floor is read, and never the result.
	 *
	 * @return bool whether it has read the floor
	 */
	private function checkFloorIfOld(Claim $claim, bool $mayBeNew): bool
	{
		if ($claim->fence >= (time() - Limits::MIN_KEEP) * 1e6) {
			return false;
		}
		$largest = $this->largest([...($mayBeNew ? [''] : []), ...$claim->olderResources()], lock: true);
		if ($largest > $claim->fence) {
			// A caller that ignores the exception must not leave a new row that knows less than the floor.
			$this->raw->send([$this->dialect->upsert($claim->resource, $largest)]);
			throw new StaleFenceException($claim->name, $claim->fence, $largest);
		}
		return true;
	}

	/**
	 * Unlike FenceGuard, it leaves LAST_INSERT_ID() as it is.
	 *
	 * @return array{bool, bool} whether the row has the claim's token, and whether it may be new
	 */
	private function lockOnMySql(Claim $claim): array
	{
		try {
			$checks = $claim->tag === TenantTag::NONE ? 1 : $claim->tag;
			$rows = $this->raw->send([$this->dialect->lockOrInsert($claim->resource, $claim->fence, $checks)]);
			$stored = $this->row($claim)->read($this->raw->pdo(), lock: true);
			$largest = $this->row($claim)->largest($this->raw->pdo(), lock: true, row: $stored);
		} catch (PDOException $problem) {
			throw $this->raw->missingOr($problem);
		}
		if ($largest > $claim->fence) {
			throw new StaleFenceException($claim->name, $claim->fence, $largest);
		}
		if (!$this->raw->pdo()->inTransaction()) {
			throw new NotInTransactionException(
				'The database ended the transaction before the fencing token was recorded, '
					. 'because of a deadlock or a statement that commits implicitly',
			);
		}
		return [$stored[0] === $claim->fence, $stored[0] === $claim->fence && $rows === 1];
	}

	/** @param array<Claim> $claims */
	private function compareWithRights(array $claims, bool $lock): void
	{
		try {
			$this->raw->withRights(fn () => $this->compare($claims, $lock), isCheck: true);
		} catch (PDOException $problem) {
			// With MariaDB's innodb_snapshot_isolation, a successor's claim makes a locking read fail.
			throw $this->raw->driver === 'mysql' ? $this->refusalOr($problem, $claims, stored: []) : $problem;
		}
	}

	/** @param array<Claim> $claims */
	private function compare(array $claims, bool $lock): void
	{
		foreach (Claim::sorted($claims) as $claim) {
			// Skip the older row, which the claim has already read. If it is absent, MySQL would lock its gap and hold
			// up other names.
			$older = $lock && $this->raw->driver === 'mysql' ? [] : $claim->olderResources();
			$largest = $this->largest($older, $lock, own: $claim);
			if ($largest !== $claim->fence) {
				throw $this->refusal($claim, $largest);
			}
		}
	}

	/**
	 * @param array<Claim> $claims
	 * @return list<string>
	 */
	private function touches(array $claims): array
	{
		return $this->raw->session()->isCluster ? array_map($this->touch(...), Claim::sorted($claims)) : [];
	}

	private function touch(Claim $claim): string
	{
		return $this->dialect->touch($claim->resource, $claim->tag);
	}

	private function row(Claim $claim): LockRow
	{
		return new LockRow($this->dialect, $claim);
	}

	/**
	 * Sends the statements after the count of a commit. A read-only transaction refuses that count, and needs none.
	 *
	 * @param array<Claim> $claims
	 * @param list<string> $statements
	 */
	private function sendCounted(array $claims, array $statements): void
	{
		$counts = $this->counts($claims);
		try {
			$this->raw->send([...$counts, ...$statements]);
		} catch (PDOException $problem) {
			if ($counts === [] || ($problem->errorInfo[1] ?? null) !== MySql::READ_ONLY_TRANSACTION) {
				throw $problem;
			}
			$this->raw->send($statements);
		}
	}

	/**
	 * Returns the statements that count a commit for missesCommits(). In a cluster, each check does that already.
	 *
	 * @param array<Claim> $claims
	 * @return list<string>
	 */
	private function counts(array $claims): array
	{
		if ($this->raw->driver !== 'mysql' || $claims === [] || $this->raw->session()->isCluster) {
			return [];
		}
		foreach (self::$onMySql ?? [] as $other => $_) {
			// Leave the count to another open transaction of this holder. The update would wait for its shared lock, or
			// fail its check under innodb_snapshot_isolation.
			if ($other !== $this) {
				$claims = array_filter($claims, fn (Claim $claim): bool => !$other->mayCommit($claim, $this));
			}
		}
		return array_map($this->touch(...), Claim::sorted($claims));
	}

	/** Whether this connection has an open transaction under the claim, on the table that the other one reaches. */
	private function mayCommit(Claim $claim, self $other): bool
	{
		try {
			return isset($this->checks[$claim]) && $this->raw->inTransaction()
				&& $this->raw->reachesSameTable($other->raw);
		} catch (PDOException) {
			// That connection is busy or lost, which must not fail the other's commit.
			return true;
		}
	}

	/**
	 * @param array<Claim> $claims
	 * @return list<string>
	 */
	private function checks(array $claims, bool $short): array
	{
		$statements = [];
		foreach (Claim::sorted($claims) as $claim) {
			$this->checks[$claim] ??= [];
			$checks = $this->checks[$claim][(int) $short] ??= $this->checksOf($claim, $short);
			$statements = [...$statements, ...$checks];
		}
		return $statements;
	}

	/**
	 * @param array<Claim> $claims
	 * @return list<string>
	 */
	private function checksWithRights(array $claims, bool $short = false): array
	{
		[$before, $after] = $this->raw->switchOfRole(isCheck: true);
		return [...$before, ...$this->checks($claims, $short), ...$after];
	}

	/** @return list<string> */
	private function checksOf(Claim $claim, bool $short): array
	{
		$statements = [...$this->touches([$claim]), ...$this->row($claim)->check($short)];
		foreach ($claim->olderResources() as $resource) {
			// Do not lock the older row. If it is absent, MySQL would lock its gap and hold up other names.
			$statements[] = $this->dialect->assertion($resource, "<= $claim->fence", lock: false);
		}
		return $statements;
	}

	/**
	 * Returns a key that is equal for two sessions that reach the same table, or its copy after a failover. It differs
	 * between tenants.
	 */
	private function place(): string
	{
		return "$this->address\0{$this->raw->route()->schema}\0$this->name";
	}

	/**
	 * @param array<Claim> $claims
	 * @return array<Claim> those that an earlier session has committed to this table
	 */
	private function storedBefore(array $claims): array
	{
		// A cluster is exempt. It loses no commit, but this node may not have applied the claim yet.
		return $this->address === null || $this->raw->session()->isCluster
			? []
			: array_filter($claims, fn (Claim $claim): bool => isset($claim->storedIn[$this->place()]));
	}

	/**
	 * @param list<string> $resources
	 * @param Claim|null $own its row counts too
	 */
	private function largest(array $resources, bool $lock, ?Claim $own = null): int
	{
		// Use a locking read if there is a replica, because a proxy sends such a read to the primary.
		$lock = $lock || $this->raw->hasReplica();
		$read = fn (string $resource): int =>
			(int) (Sql::rows($this->raw->pdo(), $this->dialect->select($resource, $lock))[0][0] ?? 0);
		try {
			$largest = $own === null ? 0 : $this->row($own)->largest($this->raw->pdo(), $lock);
			return max([$largest, ...array_map($read, $resources)]);
		} catch (PDOException $problem) {
			throw $this->raw->missingOr($problem);
		}
	}

	private function refusal(Claim $claim, int $largest): StaleFenceException|CannotFenceException
	{
		return $largest < $claim->fence && $this->dialect->hasRowSecurity($this->raw->pdo(), forThisRole: true)
			? $this->hiddenRow()
			: new StaleFenceException($claim->name, $claim->fence, $largest);
	}

	private function hiddenRow(): CannotFenceException
	{
		$remedy = sprintf(self::ROW_SECURITY, $this->name);
		return new CannotFenceException("Row-level security hides the lock's row in $this->name: $remedy");
	}
}
