<?php
/*
 * Runs bin/redislock as a user would: as a process of its own, over pipes or on a terminal of its own.
 */
declare(strict_types=1);

require_once __DIR__ . '/../include/process.inc';

require_once __DIR__ . '/where.inc';

// Under `make test`, the developer's own servers and logins are still set. Remove them from this process, because some
// tests start the tool or redis-cli through a shell.
array_map(putenv(...), ['REDISLOCK_ADMIN_SERVERS', 'REDISLOCK_SERVERS', 'REDISCLI_AUTH', 'VALKEYCLI_AUTH']);

/** The command line of the tool, for a shell. @param list<string> $words */
function tool_command(array $words, array $settings = []): string
{
	// A busy machine is not what is tested: nobody but who names a timeout in the DSN waits for one in vain.
	$settings += ['redislock.timeout' => '4', 'redislock.connect_timeout' => '4'];
	// Otherwise doctor adds a hint wherever the suite runs with the JIT.
	$settings += ['redislock.interrupt' => '0'];
	return 'exec ' . php_command($settings) . ' ' . implode(' ', array_map(escapeshellarg(...), [tool_program(), ...$words]));
}

/** The environment of the tool: this test's servers and prefix, and nothing else of ours. @param array<string, string|null> $more */
function tool_environment(array $more = []): array
{
	$own = array_diff_key(getenv(), array_flip(['REDISLOCK_TOKEN', 'NO_COLOR', 'COLUMNS', 'LINES']));
	return array_filter($more + ['REDISLOCK_SERVERS' => shared_dsn(), 'REDISLOCK_PREFIX' => prefix(), 'TERM' => 'xterm'] + $own, is_string(...));
}

/** Copies the tool into a new folder, and returns the path of its program there. */
function copy_tool(string $folder): string
{
	mkdir("$folder/bin", recursive: true);
	copy(tool_program(), "$folder/bin/redislock");
	exec('cp -RL ' . escapeshellarg(tool_classes()) . ' ' . escapeshellarg("$folder/tool"));
	return "$folder/bin/redislock";
}

/** Lets this process use the tool's classes. */
function load_tool_classes(): void
{
	spl_autoload_register(function (string $class): void {
		if (str_starts_with($class, 'RedisLock\\Tool\\')) {
			require tool_classes() . strtr(substr($class, strlen('RedisLock\\Tool')), '\\', '/') . '.php';
		}
	});
}

/** The server of a DSN as the tool reaches it, in this process. */
function tool_node(string $dsn, float $timeout = 30.0): RedisLock\Tool\Redis\Node
{
	load_tool_classes();
	$client = new RedisLock\Client($dsn, connectTimeout: 30.0, timeout: $timeout);
	return (new RedisLock\Tool\Redis\Masters($client))->given[0];
}

/** The tool while it runs. What it prints is read line by line; who never prints one is ended by the test's time limit. */
final class Tool
{
	/** @var resource */
	private $process;
	/** @var array<int, resource> */
	public array $pipes = [];
	public readonly int $pid;
	private bool $ended = false;

	/**
	 * @param list<string> $words
	 * @param array<string, string|null> $environment
	 * @param bool $terminal stdin, stdout and stderr are a terminal: read it from ->pipes[1]
	 */
	public function __construct(array $words, array $environment = [], bool $terminal = false, array $settings = [], ?string $folder = null)
	{
		// On a terminal of its own it must be the leader of a session, or Ctrl-C would mean nothing.
		$command = ($terminal ? 'exec setsid --ctty --wait ' . substr(tool_command($words, $settings), 5) : tool_command($words, $settings));
		$this->process = proc_open(
			$command,
			$terminal ? [['pty'], ['pty'], ['pty']] : [['pipe', 'r'], ['pipe', 'w'], ['pipe', 'w']],
			$this->pipes,
			$folder,
			tool_environment($environment),
		) ?: throw new RuntimeException('cannot start the tool');
		$this->pid = proc_get_status($this->process)['pid'];
	}

	public function type(string $text): void
	{
		fwrite($this->pipes[0], $text);
	}

	/** The next line of stdout, or of stderr (2). Null: it has ended. */
	public function line(int $pipe = 1): ?string
	{
		$line = fgets($this->pipes[$pipe]);
		return $line === false ? null : rtrim($line, "\r\n");
	}

	/** Reads until what was read holds the text, and returns all of it. */
	public function until(string $text, int $pipe = 1): string
	{
		$seen = '';
		while (!str_contains($seen, $text)) {
			$part = fread($this->pipes[$pipe], 8192);
			if ($part === false || $part === '') {
				throw new RuntimeException("the tool ended before it said \"$text\"; it said: $seen\n" . show($this->end()));
			}
			$seen .= $part;
		}
		return $seen;
	}

	public function signal(string $name): void
	{
		send_signal($this->pid, $name);
	}

	/** Waits for its end. @return array{out: string, err: string, status: int} 128 + number for a signal */
	public function end(): array
	{
		$this->ended = true;
		fclose($this->pipes[0]);
		$out = (string) @stream_get_contents($this->pipes[1]);
		$err = (string) @stream_get_contents($this->pipes[2]);
		return ['out' => $out, 'err' => $err, 'status' => exit_status($this->process)];
	}

	public function __destruct()
	{
		if (!$this->ended) {
			@exec("kill -KILL $this->pid 2>/dev/null");
			$this->end();
		}
	}
}

/**
 * Runs the tool to its end.
 *
 * @param list<string> $words
 * @return array{out: string, err: string, status: int}
 */
function tool(array $words, array $environment = [], string $input = '', array $settings = [], ?string $folder = null): array
{
	// Files, because whoever writes much to both pipes waits for us, and we for it.
	$files = [tmpfile(), tmpfile(), tmpfile()];
	fwrite($files[0], $input);
	rewind($files[0]);
	$process = proc_open(tool_command($words, $settings), $files, $pipes, $folder, tool_environment($environment)) ?: throw new RuntimeException('cannot start the tool');
	$status = exit_status($process);
	return ['out' => contents_of($files[1]), 'err' => contents_of($files[2]), 'status' => $status];
}

/** @param resource $file */
function contents_of($file): string
{
	fseek($file, 0);
	return (string) stream_get_contents($file);
}

/** The tool with --json: every line of its output, decoded. @return list<mixed> */
function tool_json(array $words, array $environment = [], int $status = 0): array
{
	$ran = tool([...$words, '--json'], $environment);
	same($status, $ran['status'], implode(' ', $words) . ' --json: exit status; ' . $ran['err']);
	return array_map(fn (string $line) => json_decode($line, true, 64, JSON_THROW_ON_ERROR), array_values(array_filter(explode("\n", $ran['out']))));
}

/** What doctor says with --json. @param list<string> $words @return array{ok: bool, ids: array<string, array>, status: int, fine: list<string>} the first finding of each id */
function doctor(array $words, array $environment = []): array
{
	// In a correct installation, php.ini selects the same locks as the variables.
	$variables = tool_environment($environment);
	$settings = array_filter([
		'redislock.servers' => ($variables['REDISLOCK_SERVERS'] ?? '') ?: null,
		'redislock.prefix' => $variables['REDISLOCK_PREFIX'] ?? null,
	], is_string(...));
	// Not where we are: there is a composer.json, and doctor would look at all of this repository.
	$ran = tool(['doctor', '--json', ...$words], $environment, settings: $settings, folder: sys_get_temp_dir());
	$said = json_decode($ran['out'], true);
	is_array($said) && isset($said['findings']) || throw new RuntimeException("doctor: $ran[status] $ran[out] $ran[err]");
	$ids = [];
	foreach ($said['findings'] as $finding) {
		$ids[$finding['id']] ??= $finding;
	}
	return ['ok' => $said['ok'], 'ids' => $ids, 'status' => $ran['status'], 'fine' => $said['fine'], 'all' => $said['findings']];
}

/** Gives the server what the remedy of a finding has for redis-cli, through redis-cli. Returns how many commands that were. */
function paste(array $said, string $id, RedisServer $server): int
{
	preg_match_all('/^[A-Z]+ .*$/m', $said['ids'][$id]['remedy'] ?? '', $commands);
	foreach ($commands[0] as $command) {
		$answer = shell_exec('echo ' . escapeshellarg($command) . ' | $(command -v redis-cli || command -v valkey-cli) -s ' . escapeshellarg($server->socket) . ' 2>&1');
		same('OK', trim((string) $answer), "$id: $command");
	}
	return count($commands[0]);
}

/** Doctor must have found this, this bad. */
function found(array $said, string $id, string $severity, string $what, string ...$words): void
{
	$finding = $said['ids'][$id] ?? null;
	check($finding !== null, "$what: doctor finds $id", found: array_keys($said['ids']));
	if ($finding !== null) {
		same($severity, $finding['severity'], "$what: $id");
		$missing = array_filter($words, fn (string $word) => !str_contains("$finding[node] $finding[what] $finding[remedy]", $word));
		same([], array_values($missing), "$what: $id says it; it said: $finding[what] → $finding[remedy]");
	}
}
