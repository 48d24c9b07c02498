<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use PDO;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Dialect\Dialect;
use RedisLock\Pdo\Sql\Sql;

/**
 * The replica to which a proxy sends a connection's reads. It applies commits in order, so once it has a holder's
 * claim, it also has everything that the earlier holders wrote.
 *
 * Each claim, including FenceGuard::claim(), therefore waits until an ordinary read can see it. A claim inside a
 * caller's transaction does not wait, because by default Pgpool-II sends the rest of a transaction to the primary after
 * a write. Each statement is sent separately, and our own queries about the transaction carry the comment NO LOAD
 * BALANCE, so that Pgpool-II sends them to the primary.
 *
 * @internal
 */
final class Replica
{
	public const CHANGES = 'Pgpool-II chooses a server for each read (statement_level_load_balance), so a lock holder '
		. 'can read old data';

	public const REMEDY = 'connect your lock holders directly to the primary '
		. 'database. See docs/operations/database.md#clusters-and-proxies';

	private const WAIT_SECONDS = 5;

	private readonly bool $changes;

	public function __construct(PDO $pdo, private readonly Dialect $dialect)
	{
		$this->changes = $dialect->isOnInProxy($pdo, 'statement_level_load_balance');
	}

	/**
	 * @param array<array-key, int> $fences the fencing tokens to wait for, by resource
	 * @throws CannotFenceException if reads would not see the claims
	 */
	public function await(PDO $pdo, array $fences): void
	{
		if ($this->changes) {
			throw new CannotFenceException(self::CHANGES . ': ' . self::REMEDY);
		}
		$isOne = count($fences) === 1;
		$query = $isOne
			? $this->dialect->select((string) key($fences), lock: false)
			: $this->dialect->selectCount($fences, '>=', lock: false);
		$least = $isOne ? current($fences) : count($fences);
		$deadline = hrtime(true) + self::WAIT_SECONDS * 1e9;
		for ($pause = 1000; (int) (Sql::rows($pdo, $query)[0][0] ?? 0) < $least; $pause = min(2 * $pause, 50_000)) {
			if (hrtime(true) > $deadline) {
				throw new CannotFenceException('A proxy sends reads to a replica that is more than '
					. self::WAIT_SECONDS . ' s behind, so the lock holder would read old data: ' . self::REMEDY);
			}
			usleep($pause);
		}
	}
}
