<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use RedisLock\Tests\Support\Php;
use RuntimeException;

/** A process that a test has started. It ends with the test, whatever happens. */
final class Process
{
	/** For `php -r`: runs the code in its first argument in an application, as `php artisan tinker --execute` does. */
	public const EVALUATE = 'require "vendor/autoload.php"; (require "bootstrap/app.php")->make(Illuminate\Contracts\Console\Kernel::class)->bootstrap(); eval($argv[1]);';

	/** @var resource|null */
	private $process;

	private string $output;

	public readonly int $pid;

	private ?int $status = null;

	/**
	 * @param list<string> $command
	 * @param array<string, string> $environment
	 */
	public function __construct(array $command, string $folder, array $environment)
	{
		$this->output = tempnam($_SERVER['TEST_WORK'], 'out');
		$process = proc_open($command, [['file', '/dev/null', 'r'], ['file', $this->output, 'w'], ['redirect', 1]], $pipes, $folder, $environment);
		$this->process = $process ?: throw new RuntimeException('cannot start ' . implode(' ', $command));
		$this->pid = proc_get_status($process)['pid'];
	}

	/**
	 * Runs code in the application, with the polyfill instead of the extension.
	 *
	 * @param array<string, string> $environment
	 */
	public static function withPolyfill(string $code, array $environment): self
	{
		$php = Php::without('redislock');
		$load = 'require ' . var_export(dirname(__DIR__, 3) . '/session/tests/polyfill.inc', true) . ';';
		$command = [...$php, '-r', "extension_loaded('redislock') && exit(9); $load" . self::EVALUATE, $code];
		return new self($command, $_SERVER['TEST_APPLICATION'], $environment + getenv());
	}

	public function __destruct()
	{
		$this->end();
	}

	public function signal(int $signal): void
	{
		posix_kill($this->pid, $signal);
	}

	/**
	 * Waits until it ends. Returns its exit status, or minus the signal that has ended it.
	 *
	 * @param int $patience seconds: only to catch a process that hangs
	 */
	public function wait(int $patience = 60): int
	{
		$end = hrtime(true) + $patience * 1e9;
		while (!$this->hasEnded()) {
			hrtime(true) <= $end || throw new RuntimeException('it does not end: ' . $this->output());
			usleep(5000);
		}
		return $this->status;
	}

	public function hasEnded(): bool
	{
		if ($this->status === null && !($status = proc_get_status($this->process))['running']) {
			$this->status = $status['signaled'] ? -$status['termsig'] : $status['exitcode'];
		}
		return $this->status !== null;
	}

	public function output(): string
	{
		return (string) file_get_contents($this->output);
	}

	public function end(): void
	{
		if ($this->process === null) {
			return;
		}
		if (proc_get_status($this->process)['running']) {
			$this->signal(SIGCONT);
			$this->signal(SIGKILL);
		}
		proc_close($this->process);
		$this->process = null;
		@unlink($this->output);
	}
}
