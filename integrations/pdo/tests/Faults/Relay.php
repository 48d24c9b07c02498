<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Faults;

use RedisLock\Tests\Support\Environment;

/** Stands between a worker and its database, and can hold back the worker's packets. It works only in pump(). */
final class Relay
{
	public readonly string $socket;

	/** How often the server has answered since the worker last sent something. */
	public int $roundTrips = 0;

	private $listener;

	/** Each a worker's stream and its server's. */
	private array $links = [];

	private array $held = [];

	private ?int $passes = null;

	private bool $awaitsReply = false;

	public function __construct(private readonly string $server)
	{
		mkdir($folder = Environment::folder() . '/' . bin2hex(random_bytes(3)));
		$this->socket = "$folder/" . basename($server);
		$this->listener = stream_socket_server("unix://$this->socket");
	}

	public function holdAfter(int $packets): void
	{
		$this->passes = $packets;
	}

	public function isHolding(): bool
	{
		return $this->held !== [];
	}

	public function deliver(): void
	{
		foreach ($this->held as [$server, $bytes]) {
			@fwrite($server, $bytes);
		}
		[$this->held, $this->passes] = [[], null];
	}

	/** Passes on what has arrived, or waits a moment for something. */
	public function pump(): void
	{
		$ready = [$this->listener, ...array_merge(...$this->links)];
		stream_select($ready, $none, $none, 0, 2000);
		foreach ($this->links as $index => [$worker, $server]) {
			$reply = in_array($server, $ready, true) ? (string) @fread($server, 65536) : null;
			$request = in_array($worker, $ready, true) ? (string) @fread($worker, 65536) : null;
			if ($reply !== null) {
				@fwrite($worker, $reply);
				$this->roundTrips += (int) $this->awaitsReply;
				$this->awaitsReply = false;
			}
			if ($reply === '' || $request === '') {
				// Workers that were started later have inherited these descriptors.
				array_map(static fn ($end) => stream_socket_shutdown($end, STREAM_SHUT_RDWR), [$worker, $server]);
				unset($this->links[$index]);
			} elseif ($request !== null) {
				$this->awaitsReply = true;
				$passes = $this->passes === null || $this->passes-- > 0;
				if ($passes) {
					@fwrite($server, $request);
				} else {
					$this->held[] = [$server, $request];
				}
			}
		}
		if (in_array($this->listener, $ready, true)) {
			$this->links[] = [stream_socket_accept($this->listener), stream_socket_client("unix://$this->server")];
		}
	}
}
