<?php
/* PHP-FPM, and the little of FastCGI that it takes to send it a request. Read by --SKIPIF-- too. */
declare(strict_types=1);

/** The php-fpm of the PHP that runs this test. Null: it is not installed. */
function fpm_binary(): ?string
{
	$version = PHP_MAJOR_VERSION . '.' . PHP_MINOR_VERSION;
	$names = ["php-fpm$version", 'php-fpm', "php$version-fpm"];
	// This PHP's own folders come first: the system's FPM can have the same version, but no threads.
	$own = dirname(PHP_BINDIR) . '/sbin:' . PHP_BINDIR;
	foreach (explode(':', "$own:" . getenv('PATH') . ':/usr/sbin:/usr/local/sbin') as $folder) {
		foreach ($names as $name) {
			if (is_executable("$folder/$name") && str_contains((string) shell_exec("$folder/$name -n -v 2>/dev/null"), 'PHP ' . PHP_VERSION . ' ')) {
				return "$folder/$name";
			}
		}
	}
	return null;
}

final class Fpm
{
	/** @var resource */
	private $process;
	/** @var array<int, resource> */
	private array $pipes = [];
	private readonly string $folder;

	/**
	 * One worker process, so that it is known which one serves a request.
	 *
	 * @param string $code what each request runs; shared.inc is loaded
	 * @param array<string, string> $settings of the pool
	 * @param string|null $options PHP's command line options; null: those of this test
	 * @param (Closure(string): string)|null $configure gets the folder, and returns a php-fpm.conf that listens on its fpm.sock
	 */
	public function __construct(string $code, array $settings = [], ?string $options = null, ?Closure $configure = null)
	{
		$this->folder = rtrim(sys_get_temp_dir(), '/') . '/redislock-' . getmypid() . '-' . bin2hex(random_bytes(4));
		mkdir($this->folder, 0700) || throw new RuntimeException("cannot make $this->folder");
		file_put_contents("$this->folder/request.php", '<?php require_once ' . var_export(__DIR__ . '/../include/shared.inc', true) . "; $code");
		$pool = $settings + ['listen' => "$this->folder/fpm.sock", 'pm' => 'static', 'pm.max_children' => '1', 'clear_env' => 'no'];
		$configuration = "[global]\nerror_log = $this->folder/log\ndaemonize = no\nprocess_control_timeout = 0\n[www]\n";
		foreach ($pool as $name => $value) {
			$configuration .= "$name = $value\n";
		}
		file_put_contents("$this->folder/fpm.conf", $configure === null ? $configuration : $configure($this->folder));
		// What php_command() has for the interpreter, the FPM of the same version takes as well.
		$options ??= substr(php_command(), strlen(escapeshellarg(PHP_BINARY)));
		// FPM leaves the process group, so the shell must outlive a signal to that group and end it.
		$this->process = proc_open(
			['sh', '-c', 'trap : TERM INT HUP; dir=$1; ' . fpm_binary() . " $options -R -F -p \"\$dir\" -y \"\$dir/fpm.conf\" >>\"\$dir/log\" 2>&1 & read -r word; kill -QUIT \$!; kill -TERM \$!; wait; rm -rf \"\$dir\"", 'keep-fpm', $this->folder],
			[['pipe', 'r'], ['file', '/dev/null', 'w'], ['file', '/dev/null', 'w']],
			$this->pipes,
		) ?: throw new RuntimeException('cannot start php-fpm');
		wait_until(function () {
			if (proc_get_status($this->process)['running'] === false) {
				throw new RuntimeException('php-fpm did not start: ' . $this->log());
			}
			return @stream_socket_client("unix://$this->folder/fpm.sock") ?: false;
		}, 'php-fpm answers');
	}

	/** Sends a request without waiting for its answer. @return resource to be given to answer() */
	public function send(array $query, array $parameters = [])
	{
		$stream = stream_socket_client("unix://$this->folder/fpm.sock", $number, $text, 30.0);
		stream_set_timeout($stream, 120);
		$parameters += [
			'SCRIPT_FILENAME' => "$this->folder/request.php",
			'REQUEST_METHOD' => 'GET',
			'QUERY_STRING' => http_build_query($query),
		];
		$pairs = '';
		foreach ($parameters as $name => $value) {
			foreach ([$name, $value] as $each) {
				$pairs .= strlen($each) < 128 ? chr(strlen($each)) : pack('N', strlen($each) | 0x80000000);
			}
			$pairs .= $name . $value;
		}
		$record = fn (int $type, string $content) => pack('CCnnCC', 1, $type, 1, strlen($content), 0, 0) . $content;
		fwrite($stream, $record(1, pack('nCx5', 1, 0)) . $record(4, $pairs) . $record(4, '') . $record(5, ''));
		return $stream;
	}

	/** What the request printed, without the headers. Null: its process ended before the request did. @param resource $stream */
	public function answer($stream): ?string
	{
		return $this->response($stream)[1] ?? null;
	}

	/** The same with the headers. @param resource $stream @return array{string, string}|null */
	public function response($stream): ?array
	{
		$all = stream_get_contents($stream);
		$output = '';
		$ended = false;
		while (strlen($all) >= 8) {
			['type' => $type, 'length' => $length, 'padding' => $padding] = unpack('Cversion/Ctype/nid/nlength/Cpadding/Creserved', $all);
			$output .= $type === 6 ? substr($all, 8, $length) : '';
			$ended = $ended || $type === 3;
			$all = substr($all, 8 + $length + $padding);
		}
		return $ended ? explode("\r\n\r\n", $output, 2) + ['', ''] : null;
	}

	public function get(array $query): ?string
	{
		return $this->answer($this->send($query));
	}

	public function log(): string
	{
		return (string) @file_get_contents("$this->folder/log");
	}

	public function __destruct()
	{
		array_map('fclose', $this->pipes);
		proc_close($this->process);
	}
}
