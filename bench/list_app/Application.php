<?php

declare(strict_types=1);

namespace RedisLock\Bench\Lists;

use RuntimeException;

/** The process of one application. serve.php has the other side of the dialogue. */
final class Application
{
	/** @var list<string> */
	public readonly array $interfaces;

	/** @var resource */
	private readonly mixed $process;

	/** @var array<resource> */
	private array $pipes = [];

	/** @param array<string, string> $environment */
	public function __construct(string $program, array $environment)
	{
		$command = [...explode("\n", trim((string) getenv('TEST_PHP'))), '-d', 'redislock.timeout=30', $program];
		$streams = [['pipe', 'r'], ['pipe', 'w']];
		$this->process = proc_open($command, $streams, $this->pipes, null, $environment + getenv())
			?: throw new RuntimeException("$program has not started");
		$this->interfaces = array_values($this->hear());
	}

	public function __destruct()
	{
		proc_terminate($this->process, SIGKILL);
		proc_close($this->process);
	}

	public function prepare(string $interface, string $column, int $size): void
	{
		fwrite($this->pipes[0], json_encode([$interface, $column, $size]) . "\n");
		$this->hear();
	}

	/** @return float the milliseconds of the work that was prepared */
	public function run(): float
	{
		fwrite($this->pipes[0], "go\n");
		return (float) $this->hear()[0];
	}

	/** @return array<mixed> */
	private function hear(): array
	{
		$line = (string) fgets($this->pipes[1]);
		return json_decode($line, true) ?? throw new RuntimeException("The application has failed: $line");
	}
}
