<?php

declare(strict_types=1);

namespace RedisLock\Tests\Races;

use ErrorException;
use RuntimeException;
use Throwable;

/** A process that runs an example, and moves only when the test lets it. */
final class Worker
{
	public string $place = 'at its start';
	/** "done", "killed", or the class of its exception; null while it runs. */
	public ?string $outcome = null;
	public bool $inTransaction = false;

	private readonly int $pid;
	/** @var resource */
	private $channel;

	public function __construct(string $code, string $dsn, bool $waitsForRows, private readonly bool $usesMysqli)
	{
		$ends = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0);
		$this->pid = pcntl_fork();
		if ($this->pid < 0) {
			throw new RuntimeException('cannot fork');
		}
		$this->channel = $ends[$this->pid === 0 ? 0 : 1];
		unset($ends);
		if ($this->pid === 0) {
			try {
				$this->work($code, $dsn, $waitsForRows);
			} finally {
				// An exit would run the destructors of the parent's objects.
				posix_kill(getmypid(), SIGKILL);
			}
		}
	}

	public function __destruct()
	{
		$this->kill();
	}

	/** Runs to the given stop from here. False: the example has ended before it. */
	public function advance(int $stops = PHP_INT_MAX): bool
	{
		if ($this->outcome === null) {
			fwrite($this->channel, "$stops\n");
			$answer = fgets($this->channel) ?: throw new RuntimeException("it exits or hangs $this->place");
			[$this->place, $this->outcome, $this->inTransaction] = json_decode($answer);
			if ($this->outcome !== null) {
				pcntl_waitpid($this->pid, $status);
			}
		}
		return $this->outcome === null;
	}

	public function kill(): void
	{
		if ($this->outcome === null) {
			posix_kill($this->pid, SIGKILL);
			pcntl_waitpid($this->pid, $status);
			[$this->outcome, $this->inTransaction] = ['killed', false];
		}
	}

	private function work(string $code, string $dsn, bool $waitsForRows): void
	{
		ob_start();
		set_error_handler(fn (int $level, string $message) => throw new ErrorException($message));
		$stops = $this->awaitOrder();
		$class = $this->usesMysqli ? MysqliConnection::class : Connection::class;
		$db = new $class($dsn, $waitsForRows, function (string $place) use (&$stops, &$db): void {
			if (--$stops === 0) {
				$this->answer($place, null, $db);
				$stops = $this->awaitOrder();
			}
		});
		try {
			// In a function, so that its locks are released before the answer.
			(static fn (object $db, string $code) => eval($code))($db, $code);
			$end = [ob_get_contents(), 'done'];
		} catch (Throwable $thrown) {
			$end = [$thrown->getMessage(), $thrown::class];
			unset($thrown);
		}
		$this->answer(...$end, db: $db);
	}

	private function awaitOrder(): int
	{
		return (int) (fgets($this->channel) ?: throw new RuntimeException('the test has ended'));
	}

	private function answer(string $place, ?string $outcome, Connection|MysqliConnection $db): void
	{
		fwrite($this->channel, json_encode([$place, $outcome, $db->hasTransaction()]) . "\n");
	}
}
