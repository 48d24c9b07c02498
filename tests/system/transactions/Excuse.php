<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

/** The cases in which the manual promises less. README.md names the page of each, and what is still checked. */
enum Excuse
{
	/** A callback of once() has committed, has rolled back or has reconnected. */
	case Misuse;

	/** The program has caught an error that had ended or aborted its transaction, and has gone on in it. */
	case WentOn;

	/** The server has ended a transaction, and the framework has then lost count of its savepoints. */
	case LostCount;

	/** A callback of once() has met an error or a rollback in another schema, where its id is not. */
	case OtherSchema;

	/** A job had to claim or check inside a READ ONLY transaction, or its transaction has rolled its claim back. */
	case NoClaim;

	/** On SQLite, a transaction has read before the successor's claim, so SQLite itself has refused its write. */
	case OldSnapshot;

	/** SQLite has refused a commit, and the framework has left that transaction open without counting it. */
	case LeftOpen;

	/** The program has repeated a commit that had failed. */
	case RepeatedCommit;
}
