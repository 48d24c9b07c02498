<?php

declare(strict_types=1);

namespace RedisLock\Laravel\UserReload;

use Illuminate\Database\Eloquent\Model;
use RedisLock\Laravel\Reload\Merge;
use RedisLock\Laravel\Reload\RowKey;

/**
 * Notices that a request's user has moved to another team or tenant since the middleware saw that user.
 * That middleware may have checked the rights in the old team, and the controller would work on the new one.
 *
 * A switch is only noticed by the foreign key of a loaded relation, or by a column whose name ends in _id, _uuid,
 * _ulid, _slug, Id, team, tenant, workspace, organization or company. A check in a guard or a rate limiter does not
 * count as the application's middleware.
 *
 * @internal
 */
final class TeamSwitch
{
	/**
	 * Matches the name of a column that points to another row. Other columns, such as a balance, are expected to change
	 * under the lock.
	 */
	private const REFERENCE = '/([a-z]Id|(?i:_(id|uuid|ulid|slug)|team|tenant|workspace|organi[sz]ation|company))$/';

	/** @var array<array-key, string> the references that the middleware has seen, by column */
	private readonly array $references;

	/** @param array<mixed> $row the user's row, as the middleware has seen it */
	public function __construct(private readonly Model $user, array $row)
	{
		$foreignKeys = [];
		foreach (array_keys($user->getRelations()) as $name) {
			$foreignKeys += Merge::foreignKeys(Merge::relation($user, (string) $name));
		}
		$isReference = static fn (int|string $column): bool => isset($foreignKeys[$column])
			|| preg_match(self::REFERENCE, (string) $column) === 1;
		$this->references = array_map(self::text(...), array_filter($row, $isReference, ARRAY_FILTER_USE_KEY));
	}

	/** Whether the user has moved to another team. Call this after the user's reload. */
	public function hasHappened(): bool
	{
		$current = array_map(self::text(...), array_intersect_key($this->user->getRawOriginal(), $this->references));
		return array_diff_assoc($current, $this->references) !== [];
	}

	private static function text(mixed $value): string
	{
		return RowKey::text(is_bool($value) ? (int) $value : $value);
	}
}
