<?php
declare(strict_types=1);

namespace RedisLock\Tool\Redis;

use RedisLock\Client;
use RedisLock\Internal;

/** One server, reached through the extension with the login of a client. */
final class Node
{
	/** @var array<string, array<string, string>> what INFO answered, by section */
	private array $info = [];

	/** @param array<string, mixed> $dsn the parsed DSN that leads here, see Internal::servers() */
	public function __construct(
		private readonly Client $client,
		public readonly array $dsn,
		private readonly string $address,
		private readonly bool $isSentinel = false,
	) {
	}

	public function address(): string
	{
		return $this->address;
	}

	/** @throws NoAnswer|RespError also if the answer is an error */
	public function must(string ...$words): mixed
	{
		$answer = $this->ask(...$words);
		return $answer instanceof RespError ? throw $answer : $answer;
	}

	/** The answer, which may be a RespError. @throws NoAnswer|RespError a RespError is thrown if the log-in is refused */
	public function ask(string ...$words): mixed
	{
		return $this->pipeline([$words])[0];
	}

	/** @param list<list<string>> $commands @param float $blocksFor seconds beyond the timeout @return list<mixed> */
	public function pipeline(array $commands, float $blocksFor = 0.0): array
	{
		try {
			$answers = Internal::send($this->client, $this->address, $this->isSentinel, $commands, $blocksFor);
		} catch (\RedisLock\FailureException $failure) {
			throw RespError::from($failure) ?? new NoAnswer($failure->getMessage(), $failure instanceof \RedisLock\UncertainException);
		}
		return array_map(fn (mixed $one): mixed => $one instanceof \Exception ? new RespError($one->getMessage()) : $one, $answers);
	}

	/**
	 * INFO as name => value. One section, because a proxy or an old server may not know several.
	 *
	 * @return array<string, string>
	 * @throws NoAnswer|RespError
	 */
	public function info(string $section, bool $fresh = false): array
	{
		if (!isset($this->info[$section]) || $fresh) {
			preg_match_all('/^([^#:\r\n][^:\r\n]*):(.*?)\r?$/m', (string) $this->must('INFO', $section), $found);
			// The first field of a name counts, because Valkey's availability zone can contain further lines.
			$this->info[$section] = array_combine(array_reverse($found[1]), array_reverse($found[2]));
		}
		return $this->info[$section];
	}

	/**
	 * The replicas that are connected, as INFO has them: ip, port, state, offset, lag.
	 *
	 * @return list<array<string, string>>
	 */
	public function replicas(): array
	{
		$info = $this->info('replication');
		$replicas = [];
		for ($i = 0; isset($info["slave$i"]); $i++) {
			parse_str(strtr($info["slave$i"], ',', '&'), $replicas[$i]);
		}
		return $replicas;
	}

	/** One setting of the server, null if it does not know it. @throws NoAnswer|RespError */
	public function setting(string $name): ?string
	{
		$answer = $this->must('CONFIG', 'GET', $name);
		return is_array($answer) ? ($answer[1] ?? null) : null;
	}

	/** The server's clock in microseconds. @throws NoAnswer|RespError */
	public function time(): int
	{
		$answer = $this->must('TIME');
		return is_array($answer)
			? (int) $answer[0] * 1000000 + (int) $answer[1]
			: throw new NoAnswer($this->address() . ' sent an unexpected reply to TIME');
	}

	/**
	 * One step of SCAN over strings; cursor "0" at the end.
	 *
	 * @return array{string, list<string>} the next cursor, keys
	 */
	public function scan(string $cursor, string $match): array
	{
		$answer = $this->must('SCAN', $cursor, 'MATCH', $match, 'COUNT', '1000', 'TYPE', 'string');
		return is_array($answer) && count($answer) === 2
			? $answer
			: throw new NoAnswer($this->address() . ' sent an unexpected reply to SCAN');
	}
}
