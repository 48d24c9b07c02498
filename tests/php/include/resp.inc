<?php
/*
 * A RESP client over a stream socket, so that the tests can look at the server without redislock and without any
 * other Redis extension.
 */
declare(strict_types=1);

/** An error reply. A value and not an exception: many tests want to look at it. */
final class RespError
{
	public function __construct(public readonly string $message)
	{
	}
}

/** A server is loading, changing its role or handing over a slot. To wait_until() this means "not yet". */
final class InTransition extends RuntimeException
{
	public const ERRORS = '/^(LOADING|READONLY|UNBLOCKED|MASTERDOWN|CLUSTERDOWN|TRYAGAIN|MOVED|ASK|ERR WAIT cannot) /';
}

final class RespConnection
{
	/** PEXPIRETIME, which Redis 6 lacks. There it is the time plus PTTL, both read within one millisecond. */
	public const EXPIRES_AT = <<<'LUA'
		local function expires_at(key)
			if redis.REDIS_VERSION_NUM then
				return redis.call('PEXPIRETIME', key)
			end
			local function ms()
				local time = redis.call('TIME')
				return time[1] * 1000 + math.floor(time[2] / 1000)
			end
			while true do
				local before, left = ms(), redis.call('PTTL', key)
				if ms() == before then
					return left < 0 and left or before + left
				end
			end
		end

		LUA;

	/** @var resource */
	private $stream;
	/** @var array<string, array<string, int>> by address and command: what this process sent since CONFIG RESETSTAT */
	private static array $sent = [];

	/** @param string $address as for stream_socket_client(): unix:///path or tcp://127.0.0.1:6379 */
	public function __construct(private readonly string $address, private readonly float $timeout = 30.0)
	{
		$stream = @stream_socket_client($address, $number, $text, 5.0);
		if ($stream === false) {
			throw new RuntimeException("cannot connect to $address: $text");
		}
		stream_set_timeout($stream, (int) $timeout, (int) (fmod($timeout, 1.0) * 1e6));
		$this->stream = $stream;
	}

	/** Sends a command and returns its reply: string, int, array, null or RespError. */
	public function command(string|int|float ...$words): mixed
	{
		$this->send(...$words);
		return $this->read();
	}

	/** As command(), for a reply that cannot be an error in a test that makes sense. */
	public function must(string|int|float ...$words): mixed
	{
		$reply = $this->command(...$words);
		if ($reply instanceof RespError) {
			$class = preg_match(InTransition::ERRORS, $reply->message) ? InTransition::class : RuntimeException::class;
			throw new $class("$words[0]: $reply->message");
		}
		return $reply;
	}

	public function send(string|int|float ...$words): void
	{
		$name = strtolower((string) $words[0]);
		self::$sent[$this->address][$name] = (self::$sent[$this->address][$name] ?? 0) + 1;
		if ($words === ['CONFIG', 'RESETSTAT']) {
			self::$sent[$this->address] = [];
		}
		$text = '*' . count($words) . "\r\n";
		foreach ($words as $word) {
			$word = (string) $word;
			$text .= '$' . strlen($word) . "\r\n$word\r\n";
		}
		for ($sent = 0; $sent < strlen($text); $sent += $n) {
			$n = @fwrite($this->stream, substr($text, $sent));
			if ($n === false || $n === 0) {
				throw new RuntimeException('the connection broke while sending');
			}
		}
	}

	public function read(): mixed
	{
		$line = $this->line();
		$rest = substr($line, 1);
		switch ($line[0]) {
			case '+':
				return $rest;
			case '-':
				return new RespError($rest);
			case ':':
				return (int) $rest;
			case '$':
				return $rest === '-1' ? null : substr($this->bytes((int) $rest + 2), 0, -2);
			case '*':
				if ($rest === '-1') {
					return null;
				}
				$list = [];
				for ($i = 0; $i < (int) $rest; $i++) {
					$list[] = $this->read();
				}
				return $list;
		}
		throw new RuntimeException("not RESP: $line");
	}

	/** When the key expires, in Unix milliseconds. -1: never. -2: there is no such key. */
	public function expiresAt(string $key): int
	{
		$at = $this->command('PEXPIRETIME', $key);
		return is_int($at) ? $at : $this->must('EVAL', self::EXPIRES_AT . 'return expires_at(KEYS[1])', 1, $key);
	}

	/** INFO as name => value. @return array<string, string> */
	public function info(string $section): array
	{
		preg_match_all('/^([^#:\r\n][^:\r\n]*):(.*?)\r?$/m', $this->must('INFO', $section), $found);
		return array_combine($found[1], $found[2]);
	}

	/**
	 * How often each command was called since CONFIG RESETSTAT, without those that looking itself takes. The server
	 * counts the commands inside a script too.
	 *
	 * @return array<string, int>
	 */
	public function calls(): array
	{
		$calls = [];
		foreach ($this->info('commandstats') as $name => $text) {
			$name = substr($name, strlen('cmdstat_'));
			if (!in_array($name, ['info', 'config', 'config|get', 'config|resetstat'], true)) {
				$calls[$name] = (int) substr($text, strlen('calls='));
			}
		}
		ksort($calls);
		return $calls;
	}

	/** Calls of a command, less those through this class. For Redis 6, which does not count subcommands apart. */
	public function callsByOthers(string $command): int
	{
		return ($this->calls()[$command] ?? 0) - (self::$sent[$this->address][$command] ?? 0);
	}

	public function close(): void
	{
		fclose($this->stream);
	}

	private function line(): string
	{
		$line = fgets($this->stream);
		if ($line === false || !str_ends_with($line, "\r\n")) {
			throw new RuntimeException('the server closed the connection or did not answer in time');
		}
		return substr($line, 0, -2);
	}

	private function bytes(int $count): string
	{
		$bytes = '';
		while (strlen($bytes) < $count) {
			$part = fread($this->stream, $count - strlen($bytes));
			if ($part === false || $part === '') {
				throw new RuntimeException('the server closed the connection or did not answer in time');
			}
			$bytes .= $part;
		}
		return $bytes;
	}
}
