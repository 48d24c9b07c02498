<?php
/*
 * PHP processes of a test's own: run to their end (run_php), or in dialogue with the test (Worker).
 *
 * They get the same PHP with the same options and extensions as the test itself. Their code is given as text. What a
 * worker and the test say to each other goes line by line over pipes, so that every order a test wants is made by
 * waiting for the other side and never by waiting for time. A worker whose test is gone reads the end of its pipe and
 * ends too.
 */
declare(strict_types=1);

require_once __DIR__ . '/shared.inc';

/** The settings that this PHP started with, as options. Unlike run-tests.php, `pecl run-tests` does not pass them on. */
function startup_settings(): string
{
	$options = '';
	foreach (array_keys(ini_get_all()) as $name) {
		if (is_string($value = get_cfg_var($name))) {
			$options .= ' -d ' . escapeshellarg("$name=\"$value\"");
		}
	}
	return $options;
}

/** The command line of PHP as this test runs it, up to the script. */
function php_command(array $settings = []): string
{
	// What the process must have in common with the test is in the environment, once it was asked for.
	prefix();
	shared_socket();
	$command = escapeshellarg(PHP_BINARY) . ' ' . (getenv('TEST_PHP_EXTRA_ARGS') ?: startup_settings());
	foreach ($settings as $name => $value) {
		$command .= ' -d ' . escapeshellarg("$name=\"$value\"");
	}
	return $command;
}

/**
 * Runs code to its end.
 *
 * @param array<string, string> $settings for the INI
 * @param array<string, string> $environment
 * @return array{output: string, status: int} output and errors together; 128 + number for a signal
 */
function run_php(string $code, array $settings = [], array $environment = []): array
{
	$process = proc_open(
		'exec ' . php_command($settings) . ' -r ' . escapeshellarg(worker_prelude() . $code),
		[['file', '/dev/null', 'r'], ['pipe', 'w'], ['redirect', 1]],
		$pipes,
		null,
		$environment + getenv(),
	);
	$output = stream_get_contents($pipes[1]);
	fclose($pipes[1]);
	return ['output' => $output, 'status' => exit_status($process)];
}

/** Waits for the end of a process. @param resource $process */
function exit_status($process): int
{
	// proc_close() says nothing of signals, and the status of an ended process can be had only once.
	$status = wait_until(function () use ($process) {
		$status = proc_get_status($process);
		return $status['running'] ? false : $status;
	}, 'the process ends', 120.0);
	proc_close($process);
	return $status['signaled'] ? 128 + $status['termsig'] : $status['exitcode'];
}

/** What the code of every process begins with. */
function worker_prelude(): string
{
	$folder = var_export(__DIR__, true);
	return "require $folder . '/worker.inc'; ";
}

final class Worker
{
	/** @var resource */
	private $process;
	/** @var array<int, resource> */
	private array $pipes = [];
	private bool $ended = false;
	public readonly int $pid;

	/** @param mixed $argument what the worker finds in $argument */
	public function __construct(string $code, mixed $argument = null, array $settings = [])
	{
		$argument = var_export(serialize($argument), true);
		$this->process = proc_open(
			'exec ' . php_command($settings) . ' -r ' . escapeshellarg(worker_prelude() . "\$argument = unserialize($argument); $code"),
			[['pipe', 'r'], ['pipe', 'w'], ['redirect', 1]],
			$this->pipes,
		) ?: throw new RuntimeException('cannot start a worker');
		$this->pid = proc_get_status($this->process)['pid'];
	}

	/** @return list<self> */
	public static function many(int $count, string $code, mixed $argument = null, array $settings = []): array
	{
		$workers = [];
		for ($i = 0; $i < $count; $i++) {
			$workers[] = new self($code, $argument, $settings);
		}
		return $workers;
	}

	/** Says something to the worker, which gets it from hear(). */
	public function tell(mixed $value): void
	{
		fwrite($this->pipes[0], json_encode($value, JSON_THROW_ON_ERROR | JSON_PRESERVE_ZERO_FRACTION) . "\n");
	}

	/** Waits for what the worker says by tell(). */
	public function hear(): mixed
	{
		$line = fgets($this->pipes[1]);
		$value = is_string($line) ? json_decode($line, true) : null;
		if ($value === null && trim((string) $line) !== 'null') {
			$rest = is_string($line) ? $line . stream_get_contents($this->pipes[1]) : '(nothing)';
			throw new RuntimeException("the worker said what is no message: $rest");
		}
		return $value;
	}

	/** Whether hear() would answer at once. */
	public function hasSpoken(): bool
	{
		[$read, $write, $except] = [[$this->pipes[1]], [], []];
		return stream_select($read, $write, $except, 0) === 1;
	}

	/** @return resource what hear() reads, for a test that waits for other streams too */
	public function output()
	{
		return $this->pipes[1];
	}

	/** Asks and waits for the answer. */
	public function ask(mixed $value): mixed
	{
		$this->tell($value);
		return $this->hear();
	}

	/** Sends a signal by name, as STOP, CONT or KILL. */
	public function signal(string $name): void
	{
		send_signal($this->pid, $name);
	}

	/**
	 * Waits for the end of the worker.
	 *
	 * @param bool $fatally it must die of FATAL_ERROR or of its memory limit, and display that
	 * @return array{output: string, status: int} what it still said, and its exit status; 128 + number for a signal
	 */
	public function end(bool $fatally = false): array
	{
		$this->ended = true;
		fclose($this->pipes[0]);
		$output = stream_get_contents($this->pipes[1]);
		fclose($this->pipes[1]);
		if ($fatally && !preg_match('/Fatal error: +(Allowed memory size|Cannot redeclare)/', $output)) {
			throw new RuntimeException("no fatal error: $output");
		}
		return ['output' => $output, 'status' => exit_status($this->process)];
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
 * Brings all workers to the same point (each says "ready") and lets them go at once.
 *
 * @param list<Worker> $workers
 */
function start_together(array $workers): void
{
	foreach ($workers as $worker) {
		$said = $worker->hear();
		$said === 'ready' || throw new RuntimeException('a worker said ' . json_encode($said) . ' instead of "ready"');
	}
	foreach ($workers as $worker) {
		$worker->tell('go');
	}
}
