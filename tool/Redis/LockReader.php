<?php
declare(strict_types=1);

namespace RedisLock\Tool\Redis;

/**
 * Looks at locks from outside, with commands that only read: SCAN, GET, PTTL, ZRANGE. On a quorum all nodes are asked one after
 * another, and what a majority says counts. Nodes that do not answer are in $failed.
 */
final class LockReader
{
	private const CHUNK = 200;
	/** Of a shared lock or a semaphore, so that a look stays cheap. `inspect` shows all. */
	private const MOST_DETAILS = 3;

	/** @var array<string, NoAnswer|RespError> address => what was wrong, of the last look */
	public array $failed = [];
	/** Why locks may be missing from what was returned: a master of a cluster failed. A quorum has each lock on several nodes. */
	public NoAnswer|RespError|null $gap = null;
	/** @var array<string, int> address => when it may be asked again, hrtime: a dead node must not slow every look */
	private array $resting = [];

	public function __construct(private readonly Masters $masters, private readonly Keys $keys)
	{
	}

	/**
	 * The names of all locks there are, each once, in no order.
	 *
	 * @param string $pattern as SCAN has it
	 * @return \Generator<int, string>
	 */
	public function names(string $pattern): \Generator
	{
		$seen = [];
		$match = $this->keys->match($pattern);
		$answered = 0;
		foreach ($this->masters->nodes() as $node) {
			try {
				$cursor = '0';
				do {
					[$cursor, $keys] = $node->scan($cursor, $match);
					foreach ($keys as $key) {
						$name = $this->keys->listedName($key, $pattern);
						// A number as a key of an array would not stay a string.
						if ($name !== null && !isset($seen["n$name"])) {
							$seen["n$name"] = true;
							yield $name;
						}
					}
				} while ($cursor !== '0');
				$answered++;
			} catch (NoAnswer | RespError $problem) {
				$this->fail($node, $problem);
			}
		}
		$answered >= $this->masters->majority() || throw $this->tooFew();
	}

	/**
	 * @param list<string> $names
	 * @return list<LockState> in the order of the names, without those whose servers do not answer
	 */
	public function states(array $names): array
	{
		$states = [];
		foreach (array_chunk($names, self::CHUNK) as $chunk) {
			$seen = array_fill_keys(array_keys($chunk), []);
			foreach ($this->masters->share(array_map($this->keys->lock(...), $chunk)) as [$node, $own]) {
				if (($this->resting[$node->address()] ?? 0) > hrtime(true)) {
					continue;
				}
				try {
					foreach ($this->look($node, array_map(fn (int $i): string => $chunk[$i], $own)) as $j => $one) {
						$seen[$own[$j]][] = $one;
					}
					unset($this->failed[$node->address()]);
				} catch (NoAnswer | RespError $problem) {
					$this->fail($node, $problem);
					$this->resting[$node->address()] = hrtime(true) + 5_000_000_000;
				}
			}
			$seen = array_filter($seen, fn (array $nodes): bool => count($nodes) >= $this->masters->majority());
			$seen !== [] || throw $this->tooFew();
			foreach ($seen as $i => $nodes) {
				$states[] = $this->merge($chunk[$i], $nodes);
			}
		}
		return $states;
	}

	public function state(string $name): LockState
	{
		return $this->states([$name])[0];
	}

	/** @param list<string> $names @return list<array{token: ?string, left: int, fence: ?int, waiters: bool, permits: ?int, details: list<HolderDetails>}> */
	private function look(Node $node, array $names): array
	{
		$commands = [];
		foreach ($names as $name) {
			// One key each: while a cluster moves a slot, only these are answered.
			$lock = $this->keys->lock($name);
			array_push($commands, ['GET', $lock], ['PTTL', $lock], ['GET', $this->keys->beside($name, 'fence')], ['GET', $this->keys->beside($name, 'wait')]);
			$commands[] = ['GET', HolderDetails::key($this->keys, $name)];
		}
		$answers = $this->masters->ask($node, $commands);
		foreach ($answers as $i => $answer) {
			if ($answer instanceof RespError) {
				// What is no text is no lock. Details are optional.
				$answers[$i] = $answer->word === 'WRONGTYPE' || $i % 5 === 4 ? null : throw $answer;
			}
		}
		return array_map(fn (array $one, string $name): array => [
			...(str_starts_with((string) $one[0], 'shared:') ? $this->permits($node, $name, (int) $one[1])
				: ['permits' => null, 'details' => array_filter([HolderDetails::parse($one[4], (string) $one[0], (string) $one[2])])]),
			'token' => $one[0],
			'left' => (int) $one[1],
			'fence' => is_string($one[2]) && preg_match('/^[1-9]\d{0,15}$/', $one[2]) ? (int) $one[2] : null,
			'waiters' => $one[3] !== null,
		], array_chunk($answers, 5), $names);
	}

	/**
	 * @param int $left ms that the lock key has left
	 * @return array{permits: ?int, details: list<HolderDetails>} how many are in use (null: this login must not know), and by whom
	 */
	private function permits(Node $node, string $name, int $left): array
	{
		$entries = $this->masters->ask($node, [['ZRANGE', $this->keys->beside($name, 'holders'), '0', '-1', 'WITHSCORES']])[0];
		if (!is_array($entries)) {
			return ['permits' => null, 'details' => []];
		}
		$ends = array_column(array_chunk($entries, 2), 1, 0);
		// The lock key ends with the last of them. What begins with ~ is an invitation.
		$now = (int) end($ends) - $left;
		$ends = array_filter($ends, fn (string $end, int|string $token) => $end >= $now && !str_starts_with((string) $token, '~'), ARRAY_FILTER_USE_BOTH);
		// A holder's further permits end in ":2", ":3" and so on.
		$tokens = array_slice(preg_grep('/[0-9a-f]{32}:\d+$/', array_map(strval(...), array_keys($ends)), PREG_GREP_INVERT), 0, self::MOST_DETAILS);
		$stored = $tokens === [] ? [] : $this->masters->ask($node, array_map(fn (string $token): array => ['GET', HolderDetails::key($this->keys, $name, $token)], $tokens));
		$details = array_map(fn (mixed $value, string $token): ?HolderDetails => HolderDetails::parse($value, $token, $ends[$token]), $stored, $tokens);
		return ['permits' => count($ends), 'details' => array_values(array_filter($details))];
	}

	/** @param list<array{token: ?string, left: int, fence: ?int, waiters: bool, permits: ?int, details: list<HolderDetails>}> $seen one per node that answered */
	private function merge(string $name, array $seen): LockState
	{
		$tokens = array_count_values(
			array_map(
				fn (array $one) => "t$one[token]",
				array_filter($seen, fn (array $one) => $one['token'] !== null),
			),
		);
		arsort($tokens);
		$majority = $this->masters->majority();
		$count = $tokens === [] ? 0 : reset($tokens);
		$first = $count >= $majority ? substr((string) array_key_first($tokens), 1) : null;
		// Permits that nobody has picked up yet are a reservation, too.
		$token = $first !== null && !str_starts_with($first, 'handoff:') && $seen[0]['permits'] !== 0 ? $first : null;
		$left = array_map(
			fn (array $one) => $one['left'] === -1 ? INF : max(0, $one['left']) / 1000,
			array_filter($seen, fn (array $one) => $one['token'] === $token),
		);
		rsort($left);
		// A node that missed a takeover has the same token, with the earlier holder's fence and details.
		$newest = array_filter($seen, fn (array $one): bool => $one['token'] === $token);
		usort($newest, fn (array $a, array $b): int => $b['fence'] <=> $a['fence']);
		return new LockState(
			$name,
			$token,
			// The lease lasts as long as a majority still has it.
			$token === null ? null : $left[$majority - 1],
			max([0, ...array_column($seen, 'fence')]) ?: null,
			in_array(true, array_column($seen, 'waiters'), true),
			$token === null && $first !== null,
			$majority === 1 ? null : $count,
			$token === null ? null : $seen[0]['permits'],
			$token === null ? [] : $newest[0]['details'],
		);
	}

	private function fail(Node $node, NoAnswer|RespError $problem): void
	{
		$this->failed[$node->address()] = $problem;
		$this->gap ??= $this->masters->isCluster() ? $problem : null;
		// One server that does not answer is the end of it; so are all, see tooFew().
		$alone = count($this->masters->nodes()) === 1;
		$this->masters->doubt();
		!$alone || throw $problem;
	}

	private function tooFew(): NoAnswer|RespError
	{
		$refused = array_filter($this->failed, fn (\Exception $problem): bool => $problem instanceof RespError && $problem->isAboutRights());
		if ($refused !== [] && count($refused) === count($this->failed)) {
			return reset($refused);
		}
		$messages = array_map(fn (\Exception $problem): string => $problem->getMessage(), $this->failed);
		$problems = implode('; ', array_unique($messages)) ?: "no cluster master serves the lock's hash slot";
		$source = $this->masters->majority() > 1 ? "a majority of the quorum's nodes" : 'Redis';
		return new NoAnswer("could not read the locks from $source: $problems");
	}
}
