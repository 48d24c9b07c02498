<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Database\Eloquent\Model;
use WeakReference;

/**
 * One call in which Laravel has restored a model or a collection. Its references are weak, because they lead back to
 * the job.
 *
 * @internal
 */
final class Restoration
{
	/**
	 * @param WeakReference<object>|null $restorer the object whose method was called
	 * @param list<WeakReference<object>> $owners the objects that were being unserialized, innermost first
	 * @param array<string, Origin> $origins where the call's connection led to
	 */
	public function __construct(
		public readonly ModelIdentifier $identifier,
		public readonly ?WeakReference $restorer,
		public readonly array $owners,
		public readonly array $origins,
		public readonly bool $isInMiddleware,
	) {
	}

	/** @return class-string<Model> */
	public function modelClass(): string
	{
		return Restorer::classOf($this->identifier);
	}

	/** @return list<string>|null for a pivot without a key, the columns that Laravel's ID of it names */
	public function pivotColumns(): ?array
	{
		$id = is_array($this->identifier->id) ? array_values($this->identifier->id)[0] ?? null : $this->identifier->id;
		$parts = is_string($id) && method_exists($this->modelClass(), 'getRelatedKey') ? explode(':', $id) : [];
		$columns = array_values(array_filter($parts, static fn (int $at): bool => $at % 2 === 0, ARRAY_FILTER_USE_KEY));
		return count($columns) > 1 ? $columns : null;
	}
}
