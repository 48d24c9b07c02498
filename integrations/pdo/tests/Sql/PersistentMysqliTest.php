<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sql;

use DomainException;
use mysqli;
use mysqli_sql_exception;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\Tests\Support\FencedCallTestCase;
use RedisLock\Tests\Support\Databases;

/** The server remembers that a session may send several statements at once, but the next mysqli object does not. */
final class PersistentMysqliTest extends FencedCallTestCase
{
	#[TestWith([false], 'mysql, a commit')]
	#[TestWith([true], 'mysql, a rollback')]
	public function testTheNextUserOfTheSessionStillCannotStackStatements(bool $fails): void
	{
		$this->open('mysql');
		$db = self::connect();
		$session = $db->thread_id;
		$fenced = Fenced::on($db, $this->redis->client());
		if ($fails) {
			$call = fn () => $fenced->run('a', fn () => throw new DomainException());
			$this->assertThrows(DomainException::class, '', $call);
		} else {
			$fenced->run('a', fn () => $db->query('UPDATE writes SET value = 1 WHERE id = 1'));
		}
		$db->close();

		$next = self::connect();
		try {
			$this->assertSame([$session, $fails ? 0 : 1], [$next->thread_id, $this->stored()]);
			$this->assertThrows(mysqli_sql_exception::class, 'syntax', fn () => $next->query('DO 0; DO 0'));
		} finally {
			$this->pdo->exec("KILL $session");
		}
	}

	private static function connect(): mysqli
	{
		$dsn = Databases::parameters('mysql');
		return new mysqli('p:localhost', $dsn['user'], $dsn['password'] ?? '', $dsn['dbname'], 0, $dsn['unix_socket']);
	}
}
