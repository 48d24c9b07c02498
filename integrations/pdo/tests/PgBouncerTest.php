<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests;

use PDO;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Tests\Support\Databases;

final class PgBouncerTest extends TestCase
{
	private $process;
	private $pipes;

	protected function tearDown(): void
	{
		proc_terminate($this->process, 9);
		proc_close($this->process);
	}

	public function testEverythingWorksWhenEachStatementGetsAnotherConnection(): void
	{
		$dsn = $this->startPooler(Server::fresh('pgsql')->dsn);
		[$pdo, $other] = [new PDO($dsn), new PDO($dsn)];
		// The pool opens a second connection only while the first one is taken.
		$other->beginTransaction();
		Schema::create($pdo);
		$other->commit();

		$old = (time() - 90 * 86400) * 1_000_000;
		$guard = new FenceGuard($pdo);
		$guard->claim('old', $old);
		$guard->claim('new', time() * 1_000_000);
		$this->assertSame(1, (new CleanUp($pdo))->run());
		$this->expectException(StaleFenceException::class);
		$guard->claim('old', $old - 1);
	}

	private function startPooler(string $dsn): string
	{
		$folder = Databases::parameters('pgsql')['host'];
		file_put_contents("$folder/pgbouncer.ini", <<<INI
			[databases]
			postgres = host=$folder user=redislock
			[pgbouncer]
			unix_socket_dir = $folder
			listen_port = 6432
			auth_type = any
			pool_mode = transaction
			server_round_robin = 1
			INI);
		$user = posix_getuid() === 0 ? ['--reuid=nobody', '--regid=nogroup', '--clear-groups'] : [];
		$command = ['setpriv', ...$user, '--pdeathsig', 'KILL', 'pgbouncer', "$folder/pgbouncer.ini"];
		$this->process = proc_open($command, [2 => ['pipe', 'w']], $this->pipes);
		for ($log = ''; !str_contains($log, 'process up');) {
			$log .= fgets($this->pipes[2]) ?: $this->fail("PgBouncer does not start: $log");
		}
		return "$dsn;port=6432";
	}
}
