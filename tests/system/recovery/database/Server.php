<?php
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use PDO;
use PDOException;
use RedisLock\Pdo\Schema;
use RuntimeException;

/**
 * A PostgreSQL or MariaDB that can restart, unlike those of with-database. Workers log in as the user "app". The test
 * logs in as "root", who can still write during a read-only period.
 */
final class Server
{
	public readonly bool $isPostgres;
	private readonly string $folder;
	/** @var resource|null */
	private $process = null;

	public function __construct(private readonly string $kind)
	{
		$this->isPostgres = $kind === 'pgsql';
		$this->folder = getenv('TEST_WORK') . "/$kind";
		mkdir($this->folder);
		if (posix_getuid() === 0) {
			chown($this->folder, 'nobody');
		}
		register_shutdown_function($this->stop(...));
		$install = $this->isPostgres
			? ['initdb', '-D', 'data', '--auth=trust', '--username=root', '--encoding=UTF8', '--locale=C', '--no-sync']
			: ['mariadb-install-db', ...$this->mariadbOptions(), '--auth-root-authentication-method=normal'];
		if (proc_close($this->spawn($install)) !== 0) {
			throw new RuntimeException("$install[0] has failed: {$this->log()}");
		}
		$this->start();
		$this->createTables();
	}

	public function start(): void
	{
		$this->process = $this->spawn($this->isPostgres
			? ['postgres', '-D', 'data', '-k', $this->folder, '-h', '', '-F', '-c', 'log_statement=all']
			: ['mariadbd', ...$this->mariadbOptions(), '--skip-networking', "--socket=$this->folder/socket",
				'--general-log', "--general-log-file=$this->folder/general.log"]);
		wait_until(function (): ?PDO {
			if (!proc_get_status($this->process)['running']) {
				throw new RuntimeException("$this->kind does not start: {$this->log()}");
			}
			try {
				return $this->connect();
			} catch (PDOException) {
				return null;
			}
		}, "$this->kind has started", 120.0, 0.05);
	}

	public function stop(): void
	{
		if ($this->process !== null) {
			// After SIGTERM, PostgreSQL would wait for its clients.
			proc_terminate($this->process, $this->isPostgres ? SIGINT : SIGTERM);
			proc_close($this->process);
			$this->process = null;
		}
	}

	/** @return array{driver: string, database: string, host: string, unix_socket: string, dsn: string} */
	public function address(): array
	{
		$socket = "$this->folder/socket";
		return ['host' => $this->folder, 'unix_socket' => $socket] + ($this->isPostgres
			? ['driver' => 'pgsql', 'database' => 'postgres', 'dsn' => "pgsql:host=$this->folder;dbname=postgres"]
			: ['driver' => 'mysql', 'database' => 'test', 'dsn' => "mysql:unix_socket=$socket;dbname=test"]);
	}

	public function connect(): PDO
	{
		return new PDO($this->address()['dsn'], 'root');
	}

	/** @return list<mixed> the first column of the statement's result */
	public function query(string $sql): array
	{
		return array_column($this->connect()->query($sql)->fetchAll(), 0);
	}

	/** @return list<int> the IDs of the workers' sessions */
	public function sessions(): array
	{
		return $this->query($this->isPostgres
			? "SELECT pid FROM pg_stat_activity WHERE usename = 'app'"
			: "SELECT id FROM information_schema.processlist WHERE user = 'app'");
	}

	/** How many statements the server has received. It logs each one before it answers. */
	public function statements(): int
	{
		// Leave out DEALLOCATE, which PDO sends whenever the garbage collector frees a statement.
		return preg_match_all('/LOG:  (statement: (?!DEALLOCATE)|execute)|\d (Query|Execute)\t/', $this->log());
	}

	private function createTables(): void
	{
		$id = $this->isPostgres ? 'BIGSERIAL PRIMARY KEY' : 'BIGINT AUTO_INCREMENT PRIMARY KEY';
		$time = $this->isPostgres ? 'TIMESTAMP(0)' : 'DATETIME';
		array_map($this->query(...), [
			...Schema::sql($this->address()['driver']),
			'CREATE TABLE done (name VARCHAR(64))',
			"CREATE TABLE jobs (id $id, queue TEXT, payload TEXT, attempts INT, reserved_at INT, available_at INT,
				created_at INT)",
			"CREATE TABLE messenger_messages (id $id, body TEXT, headers TEXT, queue_name TEXT, created_at $time,
				available_at $time, delivered_at $time)",
			...$this->isPostgres
				? ['CREATE USER app IN ROLE pg_read_all_data, pg_write_all_data',
					'ALTER USER root SET default_transaction_read_only = off']
				: ['CREATE USER app@localhost', 'GRANT SELECT, INSERT, UPDATE, DELETE ON test.* TO app@localhost'],
		]);
	}

	/** @return list<string> */
	private function mariadbOptions(): array
	{
		return ['--no-defaults', "--datadir=$this->folder/data", '--innodb-log-file-size=8M',
			'--innodb-buffer-pool-size=32M', '--innodb-flush-log-at-trx-commit=0'];
	}

	/** @return resource a process that also ends if the test is killed */
	private function spawn(array $command)
	{
		// Both servers refuse to run as root. Change the user first, because that would clear the signal.
		$user = posix_getuid() === 0 ? ['setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups'] : [];
		return proc_open(
			[...$user, 'setpriv', '--pdeathsig', 'QUIT', ...$command],
			[['file', '/dev/null', 'r'], ['file', "$this->folder/output.log", 'a'], ['redirect', 1]],
			$pipes,
			$this->folder,
			['TMPDIR' => $this->folder] + getenv(),
		);
	}

	private function log(): string
	{
		return implode(array_map(file_get_contents(...), glob("$this->folder/*.log")));
	}
}
