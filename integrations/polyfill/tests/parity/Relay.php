<?php

declare(strict_types=1);

namespace RedisLock\Parity;

use RespConnection;
use RespError;
use Worker;

/**
 * The network between one worker and Redis. Unlike FaultProxy it runs in the test's own process, one command at a time,
 * so the outcome of a step never depends on which process was faster.
 */
final class Relay
{
	public readonly string $dsn;
	/** @var list<string> what has happened to the commands that the fault of the last step was about */
	public array $fates = [];

	/** @var resource */
	private $listener;
	/** @var array<int, resource> */
	private array $clients = [];
	/** @var array<string, string> the names of the scripts by their SHA-1 */
	private readonly array $scripts;

	/** @param \Closure(): void $expireLeases */
	public function __construct(
		string $socket,
		private readonly RespConnection $redis,
		private readonly \Closure $expireLeases,
	) {
		$this->listener = stream_socket_server($this->dsn = "unix://$socket");
		$texts = require __DIR__ . '/../../src/scripts.php';
		require_once __DIR__ . '/../../src/Envelope.php';
		$load = fn (string $text) => $redis->must('SCRIPT', 'LOAD', $text);
		$wrapped = array_map(\RedisLock\Polyfill\Envelope::around(...), $texts);
		$this->scripts = array_flip(array_map($load, $texts)) + array_flip(array_map($load, $wrapped));
	}

	/** Serves the worker until it has answered, and Redis has also run the commands that the worker did not await. */
	public function serve(Worker $worker, ?Fault $fault): void
	{
		$this->fates = [];
		do {
			[$ready, $none] = [[$worker->output(), $this->listener, ...$this->clients], null];
			if (stream_select($ready, $none, $none, 300) < 1) {
				throw new \RuntimeException('the worker hangs');
			}
			foreach ($ready as $stream) {
				if ($stream === $this->listener) {
					$client = stream_socket_accept($stream);
					$this->clients[(int) $client] = $client;
				} elseif ($stream !== $worker->output() && !$this->pass($stream, $worker, $fault)) {
					unset($this->clients[(int) $stream]);
					fclose($stream);
				}
			}
		} while (array_values($ready) !== [$worker->output()]);
	}

	/**
	 * @param resource $client
	 * @return bool false: the connection is to be closed
	 */
	private function pass($client, Worker $worker, ?Fault $fault): bool
	{
		$words = self::readCommand($client);
		if ($words === null) {
			return false;
		}
		$fate = $this->decide($words, $fault);
		$reply = match ($fate) {
			Fault::COMMAND_LOST => null,
			Fault::LOADING, Fault::NOREPLICAS => new RespError("$fate Redis refuses this command"),
			default => $this->redis->command(...$words),
		};
		if (in_array($fate, [Fault::PASSES, Fault::LOADING, Fault::NOREPLICAS], true)) {
			// The client may have closed the connection without waiting.
			@fwrite($client, self::encode($reply));
			return true;
		}
		if ($fate === Fault::REPLY_LOST_AND_EXPIRY) {
			($this->expireLeases)();
		}
		// If the connection closes before phpredis reads, phpredis connects again and waits there for its timeout.
		wait_until(fn () => process_state($worker->pid) === 'S', 'the worker waits for the reply', 300.0, 0.0001);
		return false;
	}

	/** @param list<string> $words */
	private function decide(array $words, ?Fault $fault): string
	{
		$script = $this->scripts[$words[0] === 'EVAL' ? sha1($words[1]) : $words[1] ?? ''] ?? null;
		if ($fault === null || !in_array($script, $fault->scripts, true) || $words[3] !== $fault->name) {
			return Fault::PASSES;
		}
		return $this->fates[] = $this->fates === [] ? $fault->first : $fault->repeats;
	}

	/**
	 * @param resource $client
	 * @return ?list<string> null: the client has closed the connection
	 */
	private static function readCommand($client): ?array
	{
		$words = [];
		for ($count = (int) substr((string) @fgets($client), 1); count($words) < $count;) {
			$length = (int) substr(fgets($client), 1);
			$words[] = substr(stream_get_contents($client, $length + 2), 0, -2);
		}
		return $words ?: null;
	}

	private static function encode(mixed $reply): string
	{
		return match (true) {
			$reply === null => "$-1\r\n",
			$reply instanceof RespError => "-$reply->message\r\n",
			is_int($reply) => ":$reply\r\n",
			is_string($reply) => '$' . strlen($reply) . "\r\n$reply\r\n",
			default => '*' . count($reply) . "\r\n" . implode(array_map(self::encode(...), $reply)),
		};
	}
}
