<?php
/*
 * Redis servers of a test's own. Each has a folder of its own, listens on a unix socket there (and on a free TCP port
 * if asked), and keeps nothing on disk unless the test wants it.
 *
 * A small shell process stands between the test and its server. It ends the server and removes the folder as soon as
 * the test's end of a pipe closes, so that nothing is left over even of a test that is killed.
 */
declare(strict_types=1);

require_once __DIR__ . '/resp.inc';
require_once __DIR__ . '/check.inc';

final class RedisServer
{
	private const KEEPER = <<<'SH'
		dir=$1; shift
		pid=
		finish() {
			trap - TERM INT HUP EXIT
			if [ -n "$pid" ]; then kill -KILL "$pid" 2>/dev/null; wait "$pid" 2>/dev/null; fi
			rm -rf "$dir"
			exit
		}
		trap finish TERM INT HUP EXIT
		while read -r word; do
			case $word in
			start) "$@" </dev/null >>"$dir/log" 2>&1 & pid=$!; echo "$pid" ;;
			KILL|TERM) kill -CONT "$pid"; kill -"$word" "$pid"; wait "$pid" 2>/dev/null; pid=; echo ended ;;
			esac
		done
		SH;
	/** Options that an older server would not start with. */
	private const OPTIONS_SINCE = [
		'cluster-allow-replica-migration' => '6.2',
		'cluster-port' => '7.0',
		'enable-debug-command' => '7.0',
		'enable-protected-configs' => '7.0',
	];

	public readonly string $dir;
	public readonly string $socket;
	public ?int $port;
	/** Of a cluster node. */
	public readonly int $busPort;
	public int $pid = 0;
	/** If it is set, connect() logs in with it. */
	public ?string $password = null;

	/** @var resource */
	private $keeper;
	/** @var array<int, resource> */
	private array $pipes = [];
	/** @var list<string> */
	private array $options;

	private function __construct(array $options, bool $tcp, bool $sentinel, bool $file)
	{
		// A unix socket's path is limited to about 100 bytes, so not below a folder that somebody else named.
		$this->dir = rtrim(sys_get_temp_dir(), '/') . '/redislock-' . getmypid() . '-' . bin2hex(random_bytes(4));
		mkdir($this->dir, 0700) || throw new RuntimeException("cannot make $this->dir");
		$this->socket = "$this->dir/redis.sock";
		$this->port = $tcp ? free_port(isset($options['cluster-enabled']) && redis_is_before('7.0')) : null;
		$this->options = $options + [
			'bind' => '127.0.0.1',
			'port' => (string) ($this->port ?? 0),
			'unixsocket' => $this->socket,
			'dir' => $this->dir,
			'save' => '',
			'appendonly' => 'no',
			'enable-debug-command' => 'local',
		];
		if ($tcp && isset($options['tls-port'])) {
			// Whatever it says: the free port is for TLS then.
			$this->options = ['tls-port' => (string) $this->port, 'port' => '0'] + $this->options;
		}
		if (isset($options['cluster-enabled'])) {
			// By default it is the port + 10000, which may be taken, or more than there are.
			$this->busPort = redis_is_before('7.0') ? $this->port + 10_000 : free_port();
			$this->options['cluster-port'] = (string) $this->busPort;
		}
		$this->options = array_diff_key($this->options, array_filter(self::OPTIONS_SINCE, redis_is_before(...)));
		$command = [redis_binary()];
		if ($sentinel) {
			// A sentinel keeps in its file what it knows.
			touch("$this->dir/sentinel.conf");
			array_push($command, "$this->dir/sentinel.conf", '--sentinel');
		}
		if ($file) {
			$command[] = "$this->dir/redis.conf";
		}
		foreach ($this->options as $name => $value) {
			if ($file) {
				$this->addToFile("$name \"" . implode('" "', (array) $value) . '"');
			} else {
				array_push($command, "--$name", ...(array) $value);
			}
		}
		// A server under the test's sanitizers would be tested instead of us.
		$environment = array_diff_key(getenv(), ['LD_PRELOAD' => 1]);
		$this->keeper = proc_open(
			['sh', '-c', self::KEEPER, 'keep-redis', $this->dir, ...$command],
			[['pipe', 'r'], ['pipe', 'w'], ['file', '/dev/null', 'w']],
			$this->pipes,
			'/',
			$environment,
		) ?: throw new RuntimeException('cannot start sh');
	}

	/**
	 * @param array<string, string|list<string>> $options as in redis.conf
	 * @param bool $tcp also listen on a free TCP port, $server->port
	 * @param bool $loading do not wait until it has loaded its file
	 * @param bool $sentinel a sentinel, which watches servers and holds no data
	 * @param bool $file the options are in a configuration file, which CONFIG REWRITE can change
	 */
	public static function start(
		array $options = [],
		bool $tcp = false,
		bool $loading = false,
		bool $sentinel = false,
		bool $file = false,
	): self {
		for ($try = 1;; $try++) {
			$server = new self($options, $tcp, $sentinel, $file);
			try {
				$server->boot($loading);
				return $server;
			} catch (RuntimeException $problem) {
				// Somebody may have taken the free port in between.
				if (!$tcp || $try === 5) {
					throw $problem;
				}
			}
		}
	}

	/** Starts the process and waits until it answers. Also after kill(), on the same address. */
	public function boot(bool $loading = false): void
	{
		$this->pid = (int) $this->tell('start');
		$log = "$this->dir/log";
		wait_until(function () use ($log, $loading) {
			$connection = @stream_socket_client("unix://$this->socket", $number, $text, 1.0);
			if ($connection !== false) {
				stream_set_timeout($connection, 5);
				fwrite($connection, "PING\r\n");
				// An error, for want of a password, is an answer too. A server that is still loading is not there yet.
				$line = (string) fgets($connection);
				return $line !== '' && ($loading || !str_starts_with($line, '-LOADING'));
			}
			if (process_state($this->pid) === '') {
				throw new RuntimeException('redis-server did not start: ' . @file_get_contents($log));
			}
			return false;
		}, 'redis-server answers', 20.0);
	}

	/** Ends the server at once: nothing is saved. */
	public function kill(): void
	{
		$this->tell('KILL');
		@unlink($this->socket);
	}

	/** Ends the server as a service manager does: it saves its data, and waits for its replicas. */
	public function shutDown(): void
	{
		$this->tell('TERM');
	}

	/** Adds a line to the configuration file, for the next start. */
	public function addToFile(string $line): void
	{
		file_put_contents("$this->dir/redis.conf", "$line\n", FILE_APPEND);
	}

	public function restart(): void
	{
		$this->kill();
		$this->boot();
	}

	/** Listens on another TCP port from now on, and drops its clients. It keeps its data; a restart undoes the move. */
	public function changePort(): void
	{
		$redis = $this->connect();
		$old = $this->port;
		if (isset($this->options['cluster-enabled'])) {
			$redis->must('CONFIG', 'SET', 'cluster-announce-bus-port', $this->busPort);
		}
		wait_until(fn () => $redis->command('CONFIG', 'SET', 'port', $this->port = free_port()) === 'OK', 'a new port');
		if (isset($this->options['cluster-enabled'])) {
			$redis->must('CONFIG', 'SET', 'cluster-announce-port', $this->port);
		}
		$redis->must('CLIENT', 'KILL', 'TYPE', 'normal', 'LADDR', "127.0.0.1:$old");
	}

	/** Sends a signal by name, as STOP or CONT. */
	public function signal(string $name): void
	{
		send_signal($this->pid, $name);
	}

	/** Can it answer? Not when it was killed or stopped. */
	public function isAwake(): bool
	{
		return file_exists($this->socket) && process_state($this->pid) !== 'T';
	}

	/** Starts it again if it was killed, and lets it go on if it was stopped. */
	public function wake(): void
	{
		if (!file_exists($this->socket)) {
			$this->boot();
		} elseif (!$this->isAwake()) {
			$this->signal('CONT');
		}
	}

	/** What the server has written to its log so far. */
	public function log(): string
	{
		return (string) file_get_contents("$this->dir/log");
	}

	public function dsn(string $credentials = '', string $query = ''): string
	{
		return 'unix://' . ($credentials === '' ? '' : "$credentials@") . $this->socket . ($query === '' ? '' : "?$query");
	}

	public function tcpDsn(string $credentials = '', string $path = ''): string
	{
		return 'redis://' . ($credentials === '' ? '' : "$credentials@") . "127.0.0.1:$this->port$path";
	}

	public function connect(): RespConnection
	{
		$redis = new RespConnection("unix://$this->socket");
		if ($this->password !== null) {
			$redis->must('AUTH', $this->password);
		}
		return $redis;
	}

	public function client(string $prefix = 'test:', ...$settings): RedisLock\Client
	{
		return new RedisLock\Client($this->dsn(), $prefix, ...$settings);
	}

	private function tell(string $word): string
	{
		fwrite($this->pipes[0], "$word\n");
		$answer = fgets($this->pipes[1]);
		return $answer === false ? throw new RuntimeException("the keeper of the server ended: $word") : trim($answer);
	}

	public function __destruct()
	{
		// A forked child has copies of the pipes; only the end of the process that made them counts.
		foreach ($this->pipes as $pipe) {
			fclose($pipe);
		}
		proc_close($this->keeper);
	}
}

/** Whether a replica hears of all that its master does, or all replicas of a master of what that does. */
function is_replicated(RespConnection $redis): bool
{
	$info = $redis->info('replication');
	if ($info['role'] === 'slave') {
		return $info['master_link_status'] === 'up';
	}
	$replicas = count(preg_grep('/^slave\d+$/', array_keys($info)));
	// Up to a second after both say that they are connected, a replica gets no commands. So this is one; it names no key.
	$write = redis_is_before('7.0') ? ['SCRIPT', 'LOAD', 'return'] : ['FUNCTION', 'FLUSH'];
	return $replicas === 0 || $redis->must(...$write) && $redis->must('WAIT', $replicas, 1000) === $replicas;
}

/** The server program: TEST_REDIS_SERVER, or what the PATH has. Null: none. */
function find_redis_binary(): ?string
{
	$named = getenv('TEST_REDIS_SERVER');
	if (is_string($named) && $named !== '') {
		return $named;
	}
	foreach (explode(':', (string) getenv('PATH')) as $folder) {
		foreach (['redis-server', 'valkey-server'] as $name) {
			if (is_executable("$folder/$name")) {
				return "$folder/$name";
			}
		}
	}
	return null;
}

function is_built_with_tls(): bool
{
	if (on_polyfill()) {
		// The polyfill uses the TLS of PHP's streams.
		return extension_loaded('openssl');
	}
	ob_start();
	phpinfo(INFO_MODULES);
	return str_contains(ob_get_clean(), 'TLS (rediss://) => available');
}

function redis_binary(): string
{
	return find_redis_binary() ?? throw new RuntimeException('neither redis-server nor valkey-server is in the PATH');
}

/** Whether the server program is older than that version. */
function redis_is_before(string $version): bool
{
	static $found;
	if ($found === null) {
		$output = (string) shell_exec('LD_PRELOAD= ' . escapeshellarg(redis_binary()) . ' --version');
		preg_match('/ v=(\S+)/', $output, $found) || throw new RuntimeException("no version in: $output");
	}
	return version_compare($found[1], $version, '<');
}

/** Keeps other tests off a free port, also while its server is down. An abstract socket ends with its process. */
function reserve_port(int $port): bool
{
	static $reservations = [];
	$reservation = PHP_OS_FAMILY !== 'Linux' ?: @stream_socket_server("unix://\0redislock-test-port-$port");
	// Only the latest, because a PHPUnit process runs many tests.
	$reservations = [...array_slice($reservations, -99), $reservation];
	return $reservation && @stream_socket_server("tcp://127.0.0.1:$port");
}

/** The ACL rule that forbids all channels. Redis 6.0 has no rules for channels, so it gets one for the commands. */
function no_channels(): string
{
	return redis_is_before('6.2') ? '-@pubsub' : 'resetchannels';
}

function scripts_ignore_min_replicas(): bool
{
	return redis_is_before(redis_is_before('6.2') ? '6.0.17' : '6.2.7');
}

/**
 * A TCP port that was free a moment ago. It is below those that the system gives to outgoing connections: one of these
 * could take the port of a server that was killed, even a client that tries to reach it, which is then connected to itself.
 *
 * @param bool $withBus the port + 10000 is free too, which a cluster node of Redis 6 needs
 */
function free_port(bool $withBus = false): int
{
	for ($try = 0; $try < 1000; $try++) {
		$port = random_int(10_000, $withBus ? 22_000 : 32_000);
		if (reserve_port($port) && (!$withBus || reserve_port($port + 10_000))) {
			return $port;
		}
	}
	throw new RuntimeException('no free port');
}
