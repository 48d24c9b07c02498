<?php
declare(strict_types=1);

namespace RedisLock\Tests\Withdrawals;

use Closure;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/** Stands between one worker and its database, and cuts the connection at a packet. It works only in pump(). */
final class Cutter
{
	public readonly string $socket;

	/** @var list<string> what the worker has sent since the last plan() */
	public array $packets = [];

	private $listener;

	/** Each a worker's stream and its server's. */
	private array $links = [];

	private ?array $plan = null;

	public function __construct(private readonly CounterDatabase $database)
	{
		mkdir($folder = getenv('REDISLOCK_DATABASE_FOLDER') . '/' . bin2hex(random_bytes(3)));
		$this->socket = "$folder/" . basename($database->socket());
		$this->listener = stream_socket_server("unix://$this->socket");
	}

	/**
	 * @param int|null $packet the index of the packet to cut at; null: none
	 * @param bool $arrives the server executes that packet, and only its reply is lost
	 * @param Closure(string): mixed|null $then runs after the server has ended the session, before the worker knows
	 */
	public function plan(?int $packet = null, bool $arrives = false, ?Closure $then = null): void
	{
		$this->flush();
		[$this->packets, $this->plan] = [[], [$packet, $arrives, $then]];
	}

	/** A job can end with packets that need no reply. */
	public function flush(): void
	{
		do {
			$hasMore = $this->pump(0);
		} while ($hasMore);
	}

	/** @return bool whether something had arrived */
	public function pump(int $microseconds): bool
	{
		$ready = [$this->listener, ...array_merge(...$this->links)];
		stream_select($ready, $none, $none, 0, $microseconds);
		foreach ($this->links as $index => [$worker, $server]) {
			$reply = in_array($server, $ready, true) ? (string) @fread($server, 65536) : null;
			@fwrite($worker, (string) $reply);
			if ($reply === '' || (in_array($worker, $ready, true) && !$this->forward($worker, $server))) {
				// Workers that were started later have inherited these descriptors.
				array_map(static fn ($end) => stream_socket_shutdown($end, STREAM_SHUT_RDWR), [$worker, $server]);
				unset($this->links[$index]);
			}
		}
		if (in_array($this->listener, $ready, true)) {
			$server = stream_socket_client("unix://{$this->database->socket()}");
			$this->links[] = [stream_socket_accept($this->listener), $server];
		}
		return $ready !== [];
	}

	/** The statements in $packets. Preparing one and freeing it do not count. */
	public function statements(): int
	{
		$count = 0;
		foreach ($this->packets as $packet) {
			[$isText, $isExecution] = $this->database->driver === 'mysql'
				? [$packet[4] === "\x03", $packet[4] === "\x17"]
				: [$packet[0] === 'Q' && !str_contains($packet, 'DEALLOCATE'), str_contains($packet, "E\0\0\0\x09")];
			$count += $isText ? 1 + substr_count($packet, ';', 5) : (int) $isExecution;
		}
		return $count;
	}

	/** Names a packet by its statement, so that the same round trip of another job has the same name. */
	public function describe(int $index): string
	{
		$statement = 'nothing';
		$names = [];
		foreach (array_slice($this->packets, 0, $index + 1) as $packet) {
			$type = $packet[$this->database->driver === 'mysql' ? 4 : 0];
			// Leave out the name of a prepared statement, and numbers that differ from job to job.
			$text = preg_replace(['/pdo_stmt_\w+\0|\0.*/s', '/\d+/'], ['', 'N'], substr($packet, 5));
			if ($type === 'P' || $type === "\x16") {
				$statement = $text;
			}
			$names[] = match ($type) {
				'P', "\x16" => "PREPARE of $statement",
				'B', "\x17" => "EXECUTE of $statement",
				'C', "\x19" => "CLOSE of $statement",
				default => trim($text) . " after $statement",
			};
		}
		return sprintf('%s (#%d)', $names[$index], array_count_values($names)[$names[$index]]);
	}

	/** @return bool whether the connection lasts */
	private function forward($worker, $server): bool
	{
		// MySQL does not answer every packet, so one read could get several.
		$packet = (string) @fread($worker, $this->database->driver === 'mysql' ? 4 : 65536);
		if ($packet === '') {
			return false;
		}
		if ($this->database->driver === 'mysql') {
			$packet .= stream_get_contents($worker, unpack('V', $packet)[1] & 0xffffff);
		}
		[$cutAt, $arrives, $then] = $this->plan;
		$isCut = $cutAt === count($this->packets);
		$this->packets[] = $packet;
		@fwrite($server, $isCut && !$arrives ? '' : $packet);
		if ($isCut) {
			stream_socket_shutdown($server, STREAM_SHUT_WR);
			while (!feof($server)) {
				@fread($server, 65536);
			}
			$then($packet);
		}
		return !$isCut;
	}
}
