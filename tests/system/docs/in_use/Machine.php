<?php

declare(strict_types=1);

/** A folder that stands in for a reader's machine. Its php and redislock have the stock php.ini and the extension. */
final class Machine
{
	/** Ends the programs and removes the folder when the test closes the pipe, also if the test is killed. */
	private const KEEPER = <<<'SH'
		trap '' INT HUP TERM
		while read -r command; do
			env --default-signal sh -c "exec $command" </dev/null >>"$1/log" 2>&1 &
			pids="$pids $!"
		done
		kill $pids
		wait
		rm -rf "$1"
		SH;

	public readonly string $dir;

	/** @var resource */
	private $keeper;
	/** @var array<int, resource> */
	private array $pipes = [];

	public function __construct()
	{
		$this->dir = rtrim(sys_get_temp_dir(), '/') . '/redislock-' . getmypid() . '-' . bin2hex(random_bytes(4));
		mkdir($this->dir, 0755);
		$streams = [['pipe', 'r'], ['file', '/dev/null', 'w'], ['redirect', 1]];
		$this->keeper = proc_open(['sh', '-c', self::KEEPER, 'keeper', $this->dir], $streams, $this->pipes, '/');
		$this->configure('');
		$this->write('bin/php', "#!/bin/sh\nexec " . php_command() . " -c $this->dir/php.ini \"\$@\"\n");
		$this->write('bin/redislock', "#!/bin/sh\nexec php " . escapeshellarg(ROOT . '/bin/redislock') . " \"\$@\"\n");
	}

	/** Puts the lines at the end of php.ini. */
	public function configure(string $lines): void
	{
		$this->write('php.ini', Stock::file('/usr/lib/php/' . Stock::PHP . '/php.ini-production') . "\n$lines");
	}

	/** Returns the file's whole path. */
	public function write(string $name, string $text): string
	{
		$path = "$this->dir/$name";
		if (!is_dir(dirname($path))) {
			mkdir(dirname($path), 0755, true);
		}
		file_put_contents($path, $text);
		chmod($path, str_starts_with($text, '#!') ? 0755 : 0644);
		return $path;
	}

	public function read(string $name): string
	{
		return (string) @file_get_contents("$this->dir/$name");
	}

	/** Returns what the commands print, and throws at the first one that fails. */
	public function run(string $commands): string
	{
		$script = "cd $this->dir; PATH=$this->dir/bin:\$PATH\n$commands";
		exec('bash -e -o pipefail -c ' . escapeshellarg($script) . ' 2>&1 </dev/null', $lines, $status);
		$output = implode("\n", $lines);
		return $status === 0 ? $output : throw new RuntimeException("status $status of: $commands\n$output");
	}

	/** Starts a server that stays in the foreground. Its output goes to the file "log". */
	public function start(string $command): void
	{
		fwrite($this->pipes[0], "$command\n");
	}

	public function __destruct()
	{
		fclose($this->pipes[0]);
		proc_close($this->keeper);
	}
}
