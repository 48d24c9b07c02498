<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\AcrossLayers;

use PDO;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\Fenced;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Locks;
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

	public function testFencedKeepsItsPromiseWhenEachTransactionGetsAnotherConnection(): void
	{
		$dsn = $this->startPooler(Server::fresh('pgsql')->dsn);
		[$pdo, $other] = array_map(fn () => new PDO($dsn, options: [PDO::ATTR_EMULATE_PREPARES => true]), [1, 2]);
		$redis = Locks::server();
		$fenced = new Fenced($pdo, $redis->client());
		$add = fn (PDO $pdo) => $pdo->exec('UPDATE writes SET value = value + 1 WHERE id = 1');
		try {
			$fenced->run('a', function () use ($redis, $pdo, $other, $add): void {
				$redis->connect()->must('FLUSHALL');
				(new Fenced($other, $redis->client()))->run('a', fn () => $add($other));
				$add($pdo);
			});
			$this->fail('The stale holder has committed');
		} catch (StaleFenceException) {
			$fenced->each('a', [1, 1, 2, 3], fn (int $id) => $fenced->once("step:$id", fn () => $add($pdo)));
		}
		$this->assertSame(4, $pdo->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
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
