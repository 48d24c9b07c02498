<?php
declare(strict_types=1);

require_once __DIR__ . '/shared.inc';

/** Runs the Lua scripts on a real server, with a clock that only advance() moves. */
final class ScriptedLock
{
	// The clock starts a day ahead, so that the server expires nothing by itself.
	private const CLOCK = RespConnection::EXPIRES_AT . <<<'LUA'
		local real, time = redis, table.remove(ARGV)
		local ms = math.floor(time / 1000)
		local function with_clock(run)
			return function(name, ...)
				local words = {...}
				if name == 'TIME' then
					return {string.sub(time, 1, -7), string.sub(time, -6)}
				elseif name == 'PTTL' then
					local at = expires_at(...)
					return at < 0 and at or at - ms
				elseif name == 'PEXPIRE' then
					name, words[2] = 'PEXPIREAT', ms + words[2]
				elseif name == 'SET' and words[3] == 'PX' then
					local reply = run(name, words[1], words[2], unpack(words, 5))
					run('PEXPIREAT', words[1], ms + words[4])
					return reply
				end
				return run(name, unpack(words))
			end
		end
		local redis = setmetatable({call = with_clock(real.call), pcall = with_clock(real.pcall)}, {__index = real})

		LUA;
	private const EXPIRE = RespConnection::EXPIRES_AT . <<<'LUA'
		for _, key in ipairs(redis.call('KEYS', '*')) do
			local at = expires_at(key)
			assert(at > 0, key .. ' never expires')
			if at < tonumber(ARGV[1]) then redis.call('DEL', key) end
		end
		LUA;

	/** In microseconds. */
	public int $now;
	private array $hashes = [];

	public function __construct(public readonly RespConnection $redis)
	{
		$this->now = (time() + 86400) * 1_000_000;
		foreach (['permit_acquire', 'permit_poke', 'permit_release', 'permit_renew', 'poke', 'release'] as $name) {
			$this->hashes[$name] = $redis->must('SCRIPT', 'LOAD', self::CLOCK . self::source("$name.lua"));
		}
	}

	public static function source(string $file, ArrayObject $included = new ArrayObject()): string
	{
		$included[$file] = true;
		return preg_replace_callback(
			'/^\t*--include (\S+)$/m',
			fn (array $found): string => isset($included[$found[1]]) ? '' : self::source($found[1], $included),
			file_get_contents(__DIR__ . "/../../../src/lua/$file"),
		);
	}

	public function key(string $kind): string
	{
		return side_key('job', $kind);
	}

	public function run(string $script, int|string ...$arguments): mixed
	{
		$kinds = $script === 'permit_renew' ? ['holders'] : ['fence', 'wake', 'wait', 'holders', 'queue', 'deadlines'];
		$words = [count($kinds) + 1, 'job', ...array_map($this->key(...), $kinds), ...$arguments, $this->now += 2];
		return $this->redis->must('EVALSHA', $this->hashes[$script], ...$words);
	}

	public function acquire(string $token, array $wants, bool $waits, string $ticket = '', int $lease = 3600000): mixed
	{
		return $this->run('permit_acquire', $token, $lease, 86400000, $wants[1], $wants[0], (int) $waits, '', $ticket);
	}

	public function advance(int $microseconds): void
	{
		$this->now += max(0, $microseconds);
		$this->redis->must('EVAL', self::EXPIRE, 0, intdiv($this->now, 1000));
	}
}
