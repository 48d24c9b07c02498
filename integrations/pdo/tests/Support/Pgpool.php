<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

use Closure;
use PDO;
use PDOException;
use PDOStatement;
use RedisLock\Tests\Support\Databases;
use RedisLock\Tests\Support\Environment;
use RuntimeException;

/** Pgpool-II before the PostgreSQL of with-database and a new standby. The standby gets all reads that it can take. */
final class Pgpool
{
	public readonly string $dsn;

	public readonly PDO $standby;

	/** That of with-database, who deletes it. The ports only name sockets in it. */
	private readonly string $folder;

	private array $processes = [];

	public function __construct()
	{
		$this->folder = $folder = Databases::parameters('pgsql')['host'];
		Environment::requireProgram('pgpool');
		$data = "$folder/standby-" . bin2hex(random_bytes(4));
		$copy = ['pg_basebackup', '-h', $folder, '-U', 'redislock', '-D', $data, '-R', '-N', '-c', 'fast'];
		if (proc_close($this->start($copy)) !== 0) {
			throw new RuntimeException(file_get_contents("$folder/pgpool.log"));
		}
		// A standby does not start with fewer connections than its primary.
		$connections = (new PDO(Databases::dsn('pgsql')))->query('SHOW max_connections')->fetchColumn();
		$this->processes['standby'] = $this->start(
			['postgres', '-D', $data, '-p', '5433', '-k', $folder, '-h', '', '-F', '-N', $connections],
		);
		$this->standby = $this->await(fn () => new PDO(Databases::dsn('pgsql') . ';port=5433'));
		$this->dsn = Databases::dsn('pgsql') . ';port=5434';
	}

	/** Starts the proxy, or restarts it with other settings. */
	public function run(string $settings = ''): void
	{
		$this->end('proxy');
		file_put_contents("$this->folder/pgpool.conf", <<<CONF
			backend_clustering_mode = 'streaming_replication'
			listen_addresses = ''
			pcp_listen_addresses = ''
			port = 5434
			socket_dir = '$this->folder'
			unix_socket_directories = '$this->folder'
			pcp_socket_dir = '$this->folder'
			logdir = '$this->folder'
			pid_file_name = '$this->folder/pgpool.pid'
			pool_passwd = ''
			num_init_children = 4
			sr_check_user = 'redislock'
			backend_hostname0 = '$this->folder'
			backend_port0 = 5432
			backend_weight0 = 0
			backend_hostname1 = '$this->folder'
			backend_port1 = 5433
			backend_weight1 = 1
			$settings

			CONF);
		touch("$this->folder/pcp.conf");
		// -D discards the status of the last run, which would keep an added backend out of use.
		$command = ['pgpool', '-n', '-D', '-f', "$this->folder/pgpool.conf", '-F', "$this->folder/pcp.conf"];
		$this->processes['proxy'] = $this->start($command);
		// It accepts connections before it has found the primary, and until then it sends writes to the first backend.
		$connect = fn () => new PDO($this->dsn, options: [PDO::ATTR_EMULATE_PREPARES => true]);
		$roles = fn () => array_column($connect()->query('SHOW pool_nodes')->fetchAll(), 'role');
		$this->await(fn () => in_array('primary', $roles(), true));
	}

	/** Lets the standby catch up with the primary, and stay there. */
	public function pause(PDO $primary): void
	{
		$this->resume();
		$position = $primary->query('SELECT pg_current_wal_flush_lsn()')->fetchColumn();
		$holds = fn (string $condition) => $this->standby->query("SELECT $condition")->fetchColumn();
		$this->await(fn () => $holds("pg_last_wal_replay_lsn() >= '$position'"));
		$this->standby->exec('SELECT pg_wal_replay_pause()');
		$this->await(fn () => $holds("pg_get_wal_replay_pause_state() = 'paused'"));
	}

	public function resume(): void
	{
		$this->standby->exec('SELECT pg_wal_replay_resume()');
	}

	/** The standby catches up only when this connection has looked for a claim there twice. */
	public function connectWhileBehind(): PDO
	{
		return new class ($this->dsn, $this->resume(...)) extends PDO {
			private int $looks = 0;

			public function __construct(string $dsn, private readonly Closure $resume)
			{
				parent::__construct($dsn);
			}

			public function prepare(string $query, array $options = []): PDOStatement|false
			{
				if (preg_match('/^SELECT (fence .*\)|COUNT.* >= token)$/', $query) === 1 && ++$this->looks === 2) {
					($this->resume)();
				}
				return parent::prepare($query, $options);
			}
		};
	}

	public function stop(): void
	{
		array_map($this->end(...), ['proxy', 'standby']);
	}

	private function end(string $name): void
	{
		if (isset($this->processes[$name])) {
			proc_terminate($this->processes[$name], SIGQUIT);
			proc_close($this->processes[$name]);
			unset($this->processes[$name]);
		}
	}

	private function start(array $command)
	{
		$user = posix_getuid() === 0 ? ['--reuid=nobody', '--regid=nogroup', '--clear-groups'] : [];
		$log = ['file', "$this->folder/pgpool.log", 'a'];
		return proc_open(['setpriv', ...$user, '--pdeathsig', 'QUIT', ...$command], [1 => $log, 2 => $log], $_, '/');
	}

	private function await(Closure $state): mixed
	{
		for ($deadline = time() + 60; time() < $deadline; usleep(10_000)) {
			try {
				$result = $state();
			} catch (PDOException) {
				continue;
			}
			if ($result) {
				return $result;
			}
		}
		throw new RuntimeException(file_get_contents("$this->folder/pgpool.log"));
	}
}
