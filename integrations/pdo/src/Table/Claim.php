<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use RedisLock\Pdo\Dialect\TenantTag;
use RedisLock\Pdo\StaleFenceException;
use ValueError;

/**
 * One acquisition of a lock, as the fence table knows it.
 *
 * @internal
 */
final class Claim
{
	/** The key of its row. This is stored data. */
	public readonly string $resource;

	/** Tells its holder from those of other tenants that share the row. */
	public readonly int $tag;

	/** The first refusal that was thrown at its holder. */
	public ?StaleFenceException $refusal = null;

	/** Whether its holder has sent a fenced write, which may have been rolled back since. */
	public bool $hasWritten = false;

	/** @var array<string, true> the tables that have committed it, by FenceTable::place(). It outlives a session */
	public array $storedIn = [];

	/**
	 * @param string|null $prefix the prefix of the lock's key, if each prefix has its own rows
	 * @param string|null $tenant that prefix in any case. Without it, the holders of all prefixes are rivals
	 */
	public function __construct(
		public readonly string $name,
		public readonly int $fence,
		public readonly ?string $prefix = null,
		public readonly ?string $tenant = null,
	) {
		if ($name === '' || $fence < 1 || $fence > Limits::MAX_FENCE) {
			$most = Limits::MAX_FENCE;
			throw new ValueError(
				"Fenced writes need a non-empty lock name and a fencing token from 1 to $most. "
					. IdText::printable("Received \"$name\" and $fence"),
			);
		}
		// The zero byte keeps a prefixed name apart from a plain name that reads the same.
		$key = $prefix === null ? IdRow::avoid($name) : "\0$prefix$name";
		$this->resource = strlen($key) > Limits::MAX_RESOURCE_LENGTH ? 'sha256:' . hash('sha256', $key) : $key;
		$this->tag = $prefix === null && $tenant !== null ? TenantTag::of($tenant) : TenantTag::NONE;
	}

	/** @return list<string> other rows that refuse it if they are larger: that from before rows had prefixes */
	public function olderResources(): array
	{
		$older = IdRow::avoid($this->name);
		return $this->resource === $older ? [] : [$older];
	}

	/** @throws StaleFenceException */
	public function refuseIfBelow(int $largest): void
	{
		if ($largest > $this->fence) {
			throw new StaleFenceException($this->name, $this->fence, $largest);
		}
	}

	/**
	 * @param array<self> $claims
	 * @return array<self>
	 */
	public static function refusedBy(StaleFenceException $stale, array $claims): array
	{
		$key = [$stale->resource, $stale->fence];
		return array_filter($claims, static fn (self $claim): bool => [$claim->name, $claim->fence] === $key);
	}

	/**
	 * @param array<self> $claims
	 * @return list<self> in the order of FenceGuard::checkAll(), so that two holders never wait for each other
	 */
	public static function sorted(array $claims): array
	{
		if (count($claims) < 2) {
			return array_values($claims);
		}
		usort($claims, static fn (self $one, self $other): int => strcmp($one->resource, $other->resource));
		return $claims;
	}
}
