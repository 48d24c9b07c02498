<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Plain;

use Closure;
use PDO;
use RedisLock\Pdo\Connection\Source;
use RedisLock\Pdo\Table\RawConnection;
use RedisLock\Testing\FakeClient;
use WeakMap;

/**
 * The transaction that a test opens around its code, and rolls back afterwards. Only calls with fake locks may join it.
 *
 * A Wrapper without a level closure always reports level 0. With such a Wrapper, a call is therefore accepted even
 * inside a nested transaction that the code under test has begun.
 *
 * On any connection, a commit in the callback saves the test's data for good, and is only reported afterwards. On
 * mysqli, a second begin_transaction() saves that data too, and we do not notice it.
 *
 * @internal
 */
final class TestTransaction
{
	/** The sentence that is appended to the error about an open transaction if the locks are real. */
	public const NO_FAKE = '. In a test that runs in a transaction, pass a FakeClient, and set its transactionLevel';

	private const UNDECLARED = '. If the test itself has opened the transaction, set transactionLevel on the '
		. 'FakeClient to %d';

	/** @var WeakMap<PDO, true>|null the connections on which a callback is running */
	private static ?WeakMap $inCallback = null;

	public function __construct(private readonly FakeClient $client, private readonly Source $source)
	{
	}

	/**
	 * Whether the innermost open transaction is the test's own. A transaction inside it belongs to the code under test,
	 * and real locks would refuse a call there.
	 */
	public function isInnermost(RawConnection $raw): bool
	{
		return $this->client->transactionLevel === $this->source->levelInTest()
			&& $raw->reportsTransaction()
			&& !isset(self::$inCallback[$raw->pdo()]);
	}

	/** Returns the sentence that follows the refusal of an open transaction. */
	public function hint(RawConnection $raw): string
	{
		return isset(self::$inCallback[$raw->pdo()]) ? '' : sprintf(self::UNDECLARED, $this->source->levelInTest());
	}

	/** Wraps the work so that a second Fenced cannot join its transaction, which real locks would not allow either. */
	public function exclusive(RawConnection $raw, Closure $work): Closure
	{
		return static function () use ($raw, $work): void {
			self::$inCallback ??= new WeakMap();
			self::$inCallback[$raw->pdo()] = true;
			try {
				$work();
			} finally {
				if (!$raw->isClosed()) {
					unset(self::$inCallback[$raw->pdo()]);
				}
			}
		};
	}
}
