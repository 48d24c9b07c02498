<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Faults;

use RuntimeException;

/** A framework's worker process. It finds its database in TEST_DATABASE, and its Redis in TEST_LOCK_PORT. */
final class Worker
{
	private $process;

	private array $pipes = [];

	private string $output = '';

	/** @param array{list<string>, string, array<string, string>} $program the command, its folder and environment */
	public function __construct(array $program, array $database, int $lockPort)
	{
		[$command, $folder, $environment] = $program;
		$environment = ['TEST_DATABASE' => json_encode($database), 'TEST_LOCK_PORT' => $lockPort] + $environment;
		$streams = [['pipe', 'r'], ['pipe', 'w'], ['redirect', 1]];
		$this->process = proc_open($command, $streams, $this->pipes, $folder, $environment + getenv());
		stream_set_blocking($this->pipes[1], false);
	}

	public function __destruct()
	{
		$this->signal(SIGKILL);
		proc_close($this->process);
	}

	public function signal(int $signal): void
	{
		proc_terminate($this->process, $signal);
	}

	/** Sends a line, and forgets the output so far. */
	public function tell(string $line): void
	{
		$this->output = '';
		fwrite($this->pipes[0], "$line\n");
	}

	public function output(): string
	{
		$this->output .= stream_get_contents($this->pipes[1]);
		return feof($this->pipes[1]) ? throw new RuntimeException("a worker has ended: $this->output") : $this->output;
	}

	public function hasSaid(string $line): bool
	{
		return str_contains("\n" . $this->output(), "\n$line\n");
	}
}
