<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use Closure;
use RedisLock\Tests\Transactions\Databases\Database;

/** The forms of a text with several statements. */
enum Script: string
{
	case Plain = 'plain';

	/** Its second statement inserts a duplicate key. */
	case Failing = 'failing';

	/** It switches to the tenant's schema, and stays there. */
	case Tenant = 'tenant';

	/** It writes in the tenant's schema, switches back, and writes again. */
	case BothSchemas = 'bothSchemas';

	/** It turns foreign keys off, and inserts a row that they would refuse. */
	case NoForeignKeys = 'noForeignKeys';

	/** It has its own BEGIN and COMMIT. */
	case Committing = 'committing';

	/** It fails between its BEGIN and its COMMIT. */
	case NotCommitting = 'notCommitting';

	public function switchesSchema(): bool
	{
		return $this === self::Tenant || $this === self::BothSchemas;
	}

	public function begins(): bool
	{
		return $this === self::Committing || $this === self::NotCommitting;
	}

	/** @param Closure(string): string $insert returns the INSERT for the step's mark with this suffix */
	public function sql(Database $database, Closure $insert): string
	{
		return implode('; ', match ($this) {
			self::Plain => [$insert('a'), $insert('b')],
			self::Failing => [$insert('half'), $database->duplicate(), $insert('b')],
			self::Tenant => [$database::ENTER_TENANT, $insert('a')],
			self::BothSchemas => [$database::ENTER_TENANT, $insert('a'), $database::LEAVE_TENANT, $insert('b')],
			self::NoForeignKeys => [$database::FOREIGN_KEYS_OFF, $database->orphan(), $insert('a')],
			self::Committing => ['BEGIN', $insert('a'), $insert('b'), 'COMMIT'],
			self::NotCommitting => ['BEGIN', $insert('a'), $database->duplicate(), 'COMMIT'],
		}) . ';';
	}
}
