<?php
declare(strict_types=1);

namespace RedisLock\Tool\Redis;

use RedisLock\Tool\Support\Text;

/** What was seen of one lock at one moment. */
final class LockState
{
	/**
	 * @param string|null $token of the holder; on a quorum of a majority
	 * @param float|null $remaining seconds of lease, INF without end; null: not held
	 * @param int|null $fence the last one handed out
	 * @param bool $waiters a process has announced that it waits
	 * @param bool $reserved nobody holds it, but the first waiter is about to
	 * @param int|null $nodes on a quorum: how many nodes hold it for this holder
	 * @param int|null $permits of a shared lock or a semaphore: how many are in use. The token is of nobody then
	 * @param list<HolderDetails> $details of the holder, or of a few holders of permits
	 */
	public function __construct(
		public readonly string $name,
		#[\SensitiveParameter] public readonly ?string $token,
		public readonly ?float $remaining,
		public readonly ?int $fence,
		public readonly bool $waiters,
		public readonly bool $reserved,
		public readonly ?int $nodes = null,
		public readonly ?int $permits = null,
		public readonly array $details = [],
	) {
	}

	public function held(): bool
	{
		return $this->token !== null;
	}

	public function owner(): ?string
	{
		return match (true) {
			$this->token === null => null,
			$this->permits !== null => $this->permits === 1 ? '1 permit' : "$this->permits permits",
			default => Text::owner($this->token),
		};
	}

	/** The holder has finished, and a minimum hold time keeps others out. */
	public function isMinHold(): bool
	{
		return str_starts_with((string) $this->token, HolderDetails::MIN_HOLD);
	}

	/** For the column HOLDER; empty if nothing is known. */
	public function holder(): string
	{
		$holders = array_map(fn (HolderDetails $details): string => $details->summary(), $this->details);
		return rtrim(($this->isMinHold() ? '(finished) ' : '') . implode('; ', $holders));
	}

	/** For the column WAITING. */
	public function waiting(): string
	{
		return Text::waiting($this->waiters, $this->nodes !== null);
	}

	public function word(): string
	{
		return $this->held() ? 'held' : ($this->reserved ? 'reserved' : 'free');
	}

	/** For programs; without the token, which is a secret. @return array<string, mixed> */
	public function forJson(): array
	{
		$holders = array_map(fn (HolderDetails $details): array => ['details' => $details->forJson()], $this->details);
		return Text::nameInJson($this->name) + [
			'held' => $this->held(),
			'reserved' => $this->reserved,
			'owner' => $this->permits === null ? $this->owner() : null,
			'remaining' => $this->remaining === null || is_infinite($this->remaining) ? null : $this->remaining,
			'endless' => $this->remaining !== null && is_infinite($this->remaining),
			'fence' => $this->fence,
			'waiters' => $this->waiters,
			...($this->permits === null ? $holders[0] ?? [] : array_filter(['holders' => $holders])),
			...array_filter(['minHold' => $this->isMinHold()]),
		] + ($this->nodes === null ? [] : ['nodes' => $this->nodes]) + ($this->permits === null ? [] : ['permits' => $this->permits]);
	}
}
