<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use Closure;
use RemotePayments;
use RuntimeException;
use Throwable;

/** A forked process that boots the application, and makes the calls that it is sent. */
final class Worker
{
	/** @var resource */
	public $channel;

	/** @var list<mixed> one for each call: its result, or a "!" and its exception */
	private array $answers = [];

	private int $expected = 0;

	private ?int $pid;

	/** @param Closure(): Application $boot */
	public function __construct(Closure $boot, bool $isVictim)
	{
		$ends = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0);
		$this->pid = pcntl_fork();
		if ($this->pid < 0) {
			throw new RuntimeException('cannot fork');
		}
		$this->channel = $ends[$this->pid === 0 ? 0 : 1];
		unset($ends);
		if ($this->pid > 0) {
			stream_set_blocking($this->channel, false);
			return;
		}
		try {
			array_map(static fn (int $signal) => pcntl_signal($signal, SIG_DFL), [SIGINT, SIGTERM, SIGHUP]);
			$this->work($boot(), $isVictim);
		} catch (Throwable $problem) {
			fwrite(STDERR, "$problem\n");
		} finally {
			// An exit would run the destructors of the parent's objects.
			posix_kill(getmypid(), SIGKILL);
		}
	}

	public function __destruct()
	{
		$this->kill();
	}

	/** @param list<list<mixed>> $calls each has a method of the Application, and its arguments */
	public function send(array $calls): void
	{
		$this->answers = [];
		$this->expected = count($calls);
		fwrite($this->channel, json_encode($calls) . "\n");
	}

	public function isDone(): bool
	{
		while (($line = fgets($this->channel)) !== false) {
			$this->answers[] = json_decode($line, true, flags: JSON_THROW_ON_ERROR);
		}
		if (feof($this->channel)) {
			throw new RuntimeException('A worker has died');
		}
		return count($this->answers) === $this->expected;
	}

	/** @return list<mixed> */
	public function answers(): array
	{
		return $this->answers;
	}

	public function signal(int $signal): void
	{
		posix_kill($this->pid, $signal);
	}

	public function kill(): void
	{
		if ($this->pid !== null) {
			posix_kill($this->pid, SIGKILL);
			pcntl_waitpid($this->pid, $status);
			$this->pid = null;
		}
	}

	private function work(Application $application, bool $isVictim): void
	{
		stream_set_timeout($this->channel, 3600);
		while (($line = fgets($this->channel)) !== false) {
			foreach (json_decode($line, true) as $call) {
				try {
					$answer = $application->{$call[0]}(...array_slice($call, 1));
				} catch (Throwable $problem) {
					$answer = '!' . $problem::class . ': ' . substr($problem->getMessage(), 0, 300);
				}
				if ($isVictim) {
					// In this last step, all work is done, and the client knows nothing.
					RemotePayments::call('answer');
				}
				fwrite($this->channel, json_encode($answer, JSON_INVALID_UTF8_SUBSTITUTE) . "\n");
			}
		}
	}
}
