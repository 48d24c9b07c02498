<?php
/*
 * The test's side of fault_proxy.php: a proxy between the extension and a server that makes faults to order.
 *
 *     $proxy = FaultProxy::before($server);
 *     $proxy->onCommand('acquire', 'hold');           // the first acquire does not get further than the proxy
 *     $lock = $proxy->client()->lock('job');
 *     $lock->acquire();                               // sent again after one command timeout
 *     $proxy->release();                              // now the first one arrives
 *     $proxy->waitQuiet();                            // and was answered
 *
 * A command is named by the script it runs (acquire, attach, forceRelease, inspect, poke, release, renew; "script"
 * for one that is none of these) or by its first word; '*' is any. A rule takes the commands that arrive after it was made; it
 * leaves out the first $skip that fit and then takes $times of them, 0: all. $contains: only what holds this text.
 * The first rule that takes something decides.
 *
 * A rule that has taken nothing fails the test at done(), because its fault never arrived. If one line gives a rule to
 * several proxies, one of them is enough: a client need not ask every node. A rule that is no fault, or only closes a way around
 * the fault says `optional: true`.
 *
 * What can be done with a command:
 *     hold [then: …]     keep it, and all that comes behind it on that connection, until release(); then do this with it
 *     delay ms:          the same for a time
 *     cut                close the connection; the server never sees the command
 *     truncate keep:     the server sees the first bytes of it, and the end of the connection
 *     swallow            from now on the connection leads nowhere, and nobody is told
 *     answer bytes:      the server never sees it; the client gets these bytes
 *     run script:        the server runs this Lua instead, so that the polyfill also believes the answer
 * with a reply (named by the command it answers; $contains means the words of the command, one a line):
 *     hold, delay, swallow as above
 *     cut                the reply is lost with the connection: the server has done it, and the client does not know
 *     truncate keep:     the first bytes of it, and the end of the connection
 *     drip ms:           one byte each time
 *     replace bytes:     these instead
 *     append bytes:      these behind it
 * and with a new connection:
 *     close              at once
 *     hang-up            at the first byte the client sends
 *     ignore             accepted, and never answered
 */
declare(strict_types=1);

require_once __DIR__ . '/process.inc';

/** The arguments of a script in the log of a proxy, behind its keys and without the polyfill's nonce. @return list<string> */
function arguments_of(array $entry): array
{
	return array_slice($entry['words'], 3 + (int) $entry['words'][2], on_polyfill() ? -1 : null);
}

/** Sends a script's command again, and returns what the script has returned. */
function replay(RespConnection $redis, array $words): mixed
{
	$reply = $redis->must(...$words);
	return on_polyfill() ? RedisLock\Polyfill\Envelope::open($reply, (int) end($words)) : $reply;
}

/** How many descriptors this process has open. */
function open_descriptors(): int
{
	return count(scandir('/proc/self/fd')) - 3;   // . and .. and the folder itself
}

final class FaultProxy
{
	public readonly string $socket;
	public readonly ?int $port;

	/** @var resource */
	private $process;
	/** @var array<int, resource> */
	private array $pipes = [];
	public readonly int $pid;
	private readonly int $owner;

	/** @var WeakMap<self, true>|null */
	private static ?WeakMap $living = null;
	/** @var array<string, array<int, bool>> for each line that gives rules, and each proxy: whether all of them took something */
	private static array $arrivals = [];

	/** @param bool $tcp also listen on a free TCP port, $proxy->port */
	public static function before(RedisServer $server, bool $tcp = false): self
	{
		$proxy = new self($server->socket, $tcp);
		$proxy->learnScripts();
		return $proxy;
	}

	private function __construct(string $upstream, bool $tcp)
	{
		$folder = rtrim(sys_get_temp_dir(), '/') . '/redislock-' . getmypid() . '-' . bin2hex(random_bytes(4));
		mkdir($folder, 0700) || throw new RuntimeException("cannot make $folder");
		$this->socket = "$folder/proxy.sock";
		$this->process = proc_open(
			[PHP_BINARY, '-n', '-d', 'memory_limit=-1', '-d', 'display_errors=stderr', __DIR__ . '/fault_proxy.php', $this->socket, $tcp ? 'tcp' : '-', $upstream],
			[['pipe', 'r'], ['pipe', 'w'], STDERR],
			$this->pipes,
			'/',
			array_diff_key(getenv(), ['LD_PRELOAD' => 1]),
		) ?: throw new RuntimeException('cannot start the proxy');
		$this->pid = proc_get_status($this->process)['pid'];
		$this->port = $this->hear()['port'];
		$this->owner = getmypid();
		self::$living ??= new WeakMap();
		self::$living[$this] = true;
		Checks::$last['faults'] = self::checkArrivals(...);
	}

	private function noteArrivals(): void
	{
		foreach ($this->ask('arrivals') as [$source, $hasArrived]) {
			self::$arrivals[$source][$this->pid] = $hasArrived && (self::$arrivals[$source][$this->pid] ?? true);
		}
	}

	private static function checkArrivals(): void
	{
		foreach (self::$living as $proxy => $_) {
			$proxy->noteArrivals();
		}
		foreach (self::$arrivals as $source => $byProxy) {
			if (!in_array(true, $byProxy, true)) {
				check(false, "this fault never arrived: $source");
			}
		}
	}

	/**
	 * Shows the proxy each script once, in a process of its own: the text on the wire says nothing of its name. After
	 * that the server knows them all.
	 */
	private function learnScripts(): void
	{
		$worker = new Worker(<<<'PHP'
			// An acquire that times out is followed by a release, and the proxy would see that script before its name.
			$client = new RedisLock\Client($argument, 'learn:', connectTimeout: 60.0, timeout: 60.0);
			$lock = $client->lock('job', 600.0);
			$calls = [
				'acquire' => fn () => $lock->acquire(),
				'renew' => fn () => $lock->renew(),
				'attach' => fn () => $client->lock('job')->attach('nobody'),
				'inspect' => fn () => $client->inspect('job'),
				'release' => fn () => $lock->release(),
				'forceRelease' => fn () => $client->forceRelease('job'),
				// A waiter pokes as the lease of a holder ends that does not give it back; unless it ended before already.
				'poke' => fn (int $try) => $client->lock('job', 0.05 * 2 ** $try, false)->acquire(1.0)
					&& $lock->acquire(60.0) && $lock->release(),
			];
			foreach ($calls as $name => $call) {
				tell($name);
				for ($try = 0; hear() === 'go'; $try++) {
					if ($try === 10) {
						throw new RuntimeException("the proxy has not seen the script of $name in $try calls");
					}
					try {
						$call($try);
					} catch (RedisLock\LostException) {
						// On a busy machine a short lease ends before its grant arrives. The next one is longer.
					}
					tell($name);
				}
			}
			tell(null);
			PHP, $this->dsn());
		$server = new RespConnection("unix://$this->socket");
		$server->must('SCRIPT', 'FLUSH');
		while (($name = $worker->hear()) !== null) {
			$known = in_array($name, $this->ask('scripts'), true);
			$known || $this->ask('learn', name: $name);
			$worker->tell($known ? 'next' : 'go');
		}
		$worker->end();
		// The last release has left a reservation for a waiter: it would be in the way of another proxy before this server.
		$server->must('DEL', 'learn:job', ...array_map(fn (string $kind) => side_key('learn:job', $kind), ['fence', 'wait', 'wake']));
		$server->close();
		$this->waitClients(0);
		$this->forget();
	}

	/** Names a script that this process does not send itself. */
	public function nameScript(string $hash, string $name): void
	{
		$this->ask('name', hash: $hash, name: $name);
	}

	public function dsn(string $query = ''): string
	{
		return "unix://$this->socket" . ($query === '' ? '' : "?$query");
	}

	public function tcpDsn(): string
	{
		return "redis://127.0.0.1:$this->port";
	}

	public function client(...$settings): RedisLock\Client
	{
		return new RedisLock\Client($this->dsn(), prefix(), ...$settings);
	}

	public function onConnect(string $do, int $skip = 0, int $times = 1, mixed ...$with): void
	{
		$this->rule('connect', '*', $do, $skip, $times, null, $with);
	}

	public function onCommand(string $name, string $do, int $skip = 0, int $times = 1, ?string $contains = null, mixed ...$with): void
	{
		$this->rule('command', $name, $do, $skip, $times, $contains, $with);
	}

	public function onReply(string $name, string $do, int $skip = 0, int $times = 1, ?string $contains = null, mixed ...$with): void
	{
		$this->rule('reply', $name, $do, $skip, $times, $contains, $with);
	}

	private function rule(string $where, string $on, string $do, int $skip, int $times, ?string $contains, array $with): void
	{
		if (isset($with['bytes'])) {
			$with['bytes'] = base64_encode($with['bytes']);
		}
		if (isset($with['script']) && on_polyfill()) {
			$with['script'] = RedisLock\Polyfill\Envelope::around($with['script']);
		}
		if ($do === 'cut' && on_polyfill()) {
			// Let the client begin to read first. If phpredis 5 finds the connection closed between its write and its
			// read, it reconnects, and waits its whole timeout for a reply on the new connection.
			$with['ms'] = 5;
		}
		$caller = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 2)[1];
		$with['source'] = "$where $on, $do, " . basename($caller['file'] ?? '') . ':' . ($caller['line'] ?? '');
		$this->ask('rule', where: $where, on: $on, do: $do, skip: $skip, times: $times, contains: $contains, with: $with);
	}

	/** No more faults from now on. What is held stays held. */
	public function clear(): void
	{
		$this->ask('clear');
	}

	/** Lets go what has been held longest, $count of it; 0: all. Says how many there were. */
	public function release(int $count = 0): int
	{
		return $this->ask('release', count: $count);
	}

	/** Waits until so many commands and replies are held. What waits behind them is not counted. */
	public function waitHeld(int $count): void
	{
		$this->wait('held', $count);
	}

	/** Waits until so many commands of this name have arrived since forget(). */
	public function waitArrived(string $name, int $count): void
	{
		$this->wait('arrived', $count, $name);
	}

	/** Waits until the server has answered so many commands of this name, whatever became of the answers. */
	public function waitAnswered(string $name, int $count): void
	{
		$this->wait('answered', $count, $name);
	}

	/** Waits until exactly so many connections are open to the proxy. */
	public function waitClients(int $count): void
	{
		$this->wait('clients', $count);
	}

	/** Waits until nothing moves any more: everything that is not held was passed on and answered. */
	public function waitQuiet(): void
	{
		$this->wait('quiet', 1);
	}

	private function wait(string $for, int $count, string $name = '', float $seconds = 60.0): void
	{
		$seen = $this->ask('wait', for: $for, count: $count, name: $name, seconds: $seconds);
		$seen['granted'] || throw new RuntimeException("the proxy waited $seconds s in vain for $count $for $name: $seen[value]");
	}

	/** How many commands of this name have arrived since forget(). 'connection': how many connections. */
	public function count(string $name = '*'): int
	{
		return $this->ask('count', name: $name);
	}

	/** The scripts by their SHA-1. @return array<string, string> */
	public function scripts(): array
	{
		return $this->ask('scripts');
	}

	/** @return list<array{link: int, name: string, words: list<string>}> the commands that have arrived */
	public function log(): array
	{
		return $this->ask('log');
	}

	/** The names of the commands that have arrived. @return list<string> */
	public function names(): array
	{
		return array_column($this->log(), 'name');
	}

	/** Begins to count anew. */
	public function forget(): void
	{
		$this->ask('forget');
	}

	/** Whether to remember the commands for log(); counts are always kept. */
	public function logging(bool $on): void
	{
		$this->ask('logging', on: $on);
	}

	/** Bytes to all clients that nobody asked for. */
	public function say(string $bytes): void
	{
		$this->ask('say', bytes: base64_encode($bytes));
	}

	/** Closes all connections. */
	public function hangUp(): void
	{
		$this->ask('hang-up');
	}

	/** New connections are refused. */
	public function deafen(): void
	{
		$this->ask('deafen');
	}

	/** And accepted again. */
	public function listen(): void
	{
		$this->ask('listen');
	}

	/** New connections lead to another server. */
	public function leadTo(RedisServer $server): void
	{
		$this->ask('upstream', socket: $server->socket);
	}

	/**
	 * Faults at random, the same ones for the same seed and commands. The odds are between 0 and 1.
	 *
	 * @param array<string, float> $command fault => odds
	 * @param array<string, float> $reply fault => odds
	 * @param int $ms the longest delay
	 */
	public function random(int $seed, array $command, array $reply, int $ms): void
	{
		$this->ask('random', seed: $seed, odds: ['command' => $command, 'reply' => $reply, 'ms' => $ms]);
	}

	/** How many faults happened at random. */
	public function faults(): int
	{
		return $this->ask('faults');
	}

	private function ask(string $order, mixed ...$rest): mixed
	{
		fwrite($this->pipes[0], json_encode(['order' => $order] + $rest, JSON_THROW_ON_ERROR) . "\n");
		return $this->hear();
	}

	private function hear(): mixed
	{
		$line = fgets($this->pipes[1]);
		return $line === false ? throw new RuntimeException('the proxy ended') : json_decode($line, true, 512, JSON_THROW_ON_ERROR);
	}

	public function __destruct()
	{
		if ($this->owner === getmypid() && proc_get_status($this->process)['running']) {
			$this->noteArrivals();
		}
		// A forked child has copies of the pipes; only the end of the process that made them counts.
		foreach ($this->pipes as $pipe) {
			fclose($pipe);
		}
		proc_close($this->process);
	}
}
