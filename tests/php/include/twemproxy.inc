<?php
declare(strict_types=1);

require_once __DIR__ . '/server.inc';

/** A real Twemproxy (Debian's nutcracker) in front of one server. */
final class Twemproxy
{
	// It ends when the pipe from the test closes, also if the test is killed.
	private const COMMAND = 'PATH=$PATH:/usr/sbin; '
		. 'nutcracker -c "$1.yml" -s "$2" -a 127.0.0.1 -o "$1.log" & read line; kill $!; wait';

	public readonly string $dsn;
	private string $base;
	private $process;
	private array $pipes = [];

	public function __construct(RedisServer $server)
	{
		$this->base = "$server->dir/nutcracker";
		$this->dsn = "unix://$this->base.sock";
		file_put_contents("$this->base.yml", <<<YAML
			pool:
			  listen: $this->base.sock
			  redis: true
			  servers:
			   - 127.0.0.1:$server->port:1
			YAML);
		$this->process = proc_open(
			['sh', '-c', self::COMMAND, 'sh', $this->base, (string) free_port()],
			[['pipe', 'r'], ['file', '/dev/null', 'w'], ['file', '/dev/null', 'w']],
			$this->pipes,
			env_vars: array_diff_key(getenv(), ['LD_PRELOAD' => 1]),
		);
		wait_until(fn () => @stream_socket_client($this->dsn), 'nutcracker listens');
	}

	/** How many connections it has closed because of a command that it does not support. */
	public function refusals(): int
	{
		return substr_count(file_get_contents("$this->base.log"), 'parsed unsupported command');
	}

	public function __destruct()
	{
		fclose($this->pipes[0]);
		proc_close($this->process);
	}
}
