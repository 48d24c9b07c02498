<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use Closure;
use RuntimeException;

/**
 * Serves the provider, and relays the victim's messages to it, to the database and to Redis. Each message that can
 * have an effect is a step, and the network can hold the victim's message at one of them.
 */
final class Network
{
	public Provider $provider;

	/** @var list<string> the victim's steps so far */
	public array $steps = [];

	/** @var array<string, string> the victim's sockets, and that of the provider for everybody else */
	public readonly array $sockets;

	/** @var array<string, resource> */
	private array $listeners = [];

	/** @var array<int, object> */
	private array $links = [];

	private int|string|null $stop = null;

	/** @var array{object, string}|null */
	private ?array $held = null;

	/** @param array{database: string, redis: string} $servers their sockets */
	public function __construct(string $folder, private readonly string $driver, private readonly array $servers)
	{
		$this->sockets = [
			'database' => "$folder/.s.PGSQL.5432",
			'redis' => "$folder/redis",
			'provider' => "$folder/provider",
			'others' => "$folder/others",
		];
		$this->listeners = array_map(static fn (string $path) => stream_socket_server("unix://$path"), $this->sockets);
		$this->provider = new Provider();
	}

	/** @param int|string|null $step its position from 0, or a text that it contains */
	public function holdAt(int|string|null $step): void
	{
		$this->stop = $step;
		$this->steps = [];
	}

	public function isHolding(): bool
	{
		return $this->held !== null;
	}

	public function deliver(): void
	{
		$held = $this->held;
		$this->held = null;
		$this->pass(...$held);
	}

	public function drop(): void
	{
		$this->held = null;
	}

	/** Whether a server may still be working on a message of the victim. */
	public function isBusy(): bool
	{
		return $this->links !== [];
	}

	/** @param resource|null $channel its data also ends a wait between two checks */
	public function serveUntil(Closure $isDone, string $what, $channel = null): void
	{
		$end = microtime(true) + (float) (getenv('TEST_PATIENCE') ?: 120);
		while (!$isDone()) {
			if (microtime(true) > $end) {
				throw new RuntimeException("Waited in vain until $what, after: " . implode(', ', $this->steps));
			}
			$this->serve($channel);
		}
	}

	/** @param resource|null $channel */
	private function serve($channel): void
	{
		$ready = array_filter([...$this->listeners, 'channel' => $channel]);
		foreach ($this->links as $id => $link) {
			if ($link !== ($this->held[0] ?? null)) {
				$ready += array_filter(["client $id" => $link->isOpen ? $link->client : null, $id => $link->server]);
			}
		}
		$none = null;
		if (!@stream_select($ready, $none, $none, 0, 10_000)) {
			return;
		}
		foreach (array_intersect_key($ready, $this->listeners) as $kind => $listener) {
			$this->accept($kind, $listener);
		}
		foreach ($this->links as $id => $link) {
			if (isset($ready[$id])) {
				$this->relayReply($link);
			} elseif (isset($ready["client $id"])) {
				$this->receive($link);
			}
		}
	}

	/** @param resource $listener */
	private function accept(string $kind, $listener): void
	{
		$link = (object) ['kind' => $kind, 'isOpen' => true, 'sql' => null, 'server' => null];
		$link->client = stream_socket_accept($listener);
		stream_set_read_buffer($link->client, 0);
		if (isset($this->servers[$kind])) {
			$link->server = stream_socket_client("unix://{$this->servers[$kind]}");
			stream_set_read_buffer($link->server, 0);
		}
		$this->links[spl_object_id($link)] = $link;
	}

	private function relayReply(object $link): void
	{
		$data = (string) @fread($link->server, 65536);
		if ($data === '') {
			$this->close($link);
		} else {
			@fwrite($link->client, $data);
		}
	}

	private function receive(object $link): void
	{
		$data = (string) @fread($link->client, 65536);
		if ($data === '' && $link->server === null) {
			$this->close($link);
			return;
		}
		if ($data === '') {
			// Keep the link until the server has finished the last message, and has closed its end.
			$link->isOpen = false;
			stream_socket_shutdown($link->server, STREAM_SHUT_WR);
			return;
		}
		$step = match ($link->kind) {
			'database' => $this->statementIn($link, $data),
			'redis' => str_contains($data, "\nBLPOP\r") ? 'Redis wait' : 'Redis call',
			'provider' => 'provider ' . json_decode($data)[0],
			'others' => null,
		};
		if ($step !== null) {
			$this->steps[] = $step;
			if (is_string($this->stop) ? str_contains($step, $this->stop) : count($this->steps) - 1 === $this->stop) {
				$this->stop = null;
				$this->held = [$link, $data];
				return;
			}
		}
		$this->pass($link, $data);
	}

	private function pass(object $link, string $data): void
	{
		if ($link->server !== null) {
			@fwrite($link->server, $data);
			return;
		}
		@fwrite($link->client, json_encode($this->provider->answer(...json_decode($data))) . "\n");
		$this->close($link);
	}

	private function close(object $link): void
	{
		// A forked worker may have a copy of the socket, so closing ours would not end the connection.
		stream_socket_shutdown($link->client, STREAM_SHUT_RDWR);
		unset($this->links[spl_object_id($link)]);
	}

	/** @return string|null null if the data runs no statement, as in a login or a PREPARE */
	private function statementIn(object $link, string $data): ?string
	{
		if ($link->sql === null) {
			$link->sql = '';
			return null;
		}
		for ($step = null; strlen($data) >= 5; $data = substr($data, $size)) {
			$isPostgres = $this->driver === 'pgsql';
			$size = $isPostgres ? 1 + unpack('N', $data, 1)[1] : 4 + (unpack('V', $data)[1] & 0xffffff);
			$body = substr($data, 5, $size - 5);
			$type = $isPostgres ? $data[0] : (["\x16" => 'P', "\x17" => 'B', "\x03" => 'Q'][$data[4]] ?? '');
			if ($type === 'P') {
				$link->sql = $isPostgres ? explode("\0", $body)[1] : $body;
			} elseif ($type === 'B' || ($type === 'Q' && !str_starts_with($body, 'DEALLOCATE'))) {
				$step = substr(preg_replace('/[\s\0]+/', ' ', $type === 'B' ? $link->sql : $body), 0, 70);
			}
		}
		return $step;
	}
}
