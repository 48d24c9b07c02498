<?php

declare(strict_types=1);

namespace RedisLock\Tests\Chaos;

use Closure;
use PDO;

/** Shows the demo which statements the example is about to run, so that the example needs no hooks. */
final class ObservedConnection extends PDO
{
	/** @var (Closure(string, list<mixed>): void)|null receives the SQL and its values */
	public static ?Closure $observer = null;

	public function __construct(string $dsn, array $options)
	{
		parent::__construct($dsn, null, null, $options + [PDO::ATTR_STATEMENT_CLASS => [ObservedStatement::class]]);
	}

	public function exec(string $statement): int|false
	{
		self::$observer?->__invoke($statement, []);
		return parent::exec($statement);
	}
}
