<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Contracts\Database\ModelIdentifier;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Connection;
use Illuminate\Database\Eloquent\Model;
use RedisLock\Laravel\Support\CallStack;
use WeakMap;
use WeakReference;

/**
 * What the Watcher has seen Laravel restore for one job of a queue.
 *
 * @internal
 */
final class Restorations
{
	/** The last job is often still in memory, and the search for finished ones costs a backtrace. */
	private const FEW_JOBS = 4;

	/** @var WeakMap<Job, self>|null an entry goes with its job, or in forgetFinished() */
	private static ?WeakMap $jobs = null;

	/** @var array<int, Restoration> by the object ID of the identifier */
	public array $all = [];

	/**
	 * @var WeakMap<object, list<array<mixed>>> the data that each owner was unserialized from. A model in there was
	 * serialized with its values, so it is a snapshot
	 */
	public WeakMap $given;

	/** @var WeakMap<object, array<mixed>> by owner with methods of its own: its variables that were queued by their keys */
	public WeakMap $identifiers;

	private function __construct()
	{
		$this->given = new WeakMap();
		$this->identifiers = new WeakMap();
	}

	public static function of(Job $queued): self
	{
		$jobs = self::$jobs ??= new WeakMap();
		if (count($jobs) >= self::FEW_JOBS && !isset($jobs[$queued])) {
			self::forgetFinished($jobs);
		}
		return $jobs[$queued] ??= new self();
	}

	/**
	 * PHP 8.2 never frees an entry whose data leads back to its job.
	 *
	 * @param WeakMap<Job, self> $jobs
	 */
	private static function forgetFinished(WeakMap $jobs): void
	{
		foreach ($jobs as $queued => $seen) {
			if ($seen->all !== [] && $queued->isDeletedOrReleased() && !CallStack::read()->has($queued, 'fire')) {
				$seen->given = new WeakMap();
				$seen->all = [];
			}
		}
	}

	/**
	 * @param array<mixed> $data
	 * @return array<int, Model> by object ID, without those of the owners in the data
	 */
	public function modelsIn(array $data): array
	{
		$graph = new JobGraph($data, $this->given);
		return array_filter($graph->models, static fn (Model $one): bool => isset($graph->placeOf($one)->owners[0]));
	}

	/**
	 * @param list<array{object, array<mixed>}> $owners each with the arguments of its call, innermost first
	 * @return array{WeakReference<object>, array-key}|null the innermost owner and its last queued variable, if that
	 *         owner's remaining restorations have been added too
	 */
	public function add(
		Job $queued,
		ModelIdentifier $identifier,
		?object $restorer,
		array $owners,
		Connection $db,
		bool $isInMiddleware,
	): ?array {
		if (isset($this->all[spl_object_id($identifier)])) {
			return null;
		}
		$references = [];
		$inner = [];
		foreach ($owners as [$owner, $arguments]) {
			$references[] = WeakReference::create($owner);
			if (!isset($this->given[$owner])) {
				$this->given[$owner] = [];
				$inner[] = $this->dataOf($owner, $arguments);
			}
			if ($inner !== []) {
				// An outer object gets the inner one's data too, because it may only keep a part, as a closure's does.
				$this->given[$owner][] = $inner;
			}
		}
		$caller = $restorer === null ? null : WeakReference::create($restorer);
		$origins = Origin::record($queued, $db);
		$make = static fn ($one) => new Restoration($one, $caller, $references, $origins, $isInMiddleware);
		$this->all[spl_object_id($identifier)] = $make($identifier);
		if ($restorer === null || $restorer !== ($owners[0][0] ?? null) || !Restorer::restoresAsUsual($restorer)) {
			return null;
		}
		// Laravel's own method restores each identifier among its arguments, so we need not watch it do that.
		$last = null;
		foreach ($owners[0][1][0] as $variable => $value) {
			if ($value instanceof ModelIdentifier && $value->class !== null && Restorer::has($restorer, $variable)) {
				if ($value->connection !== $identifier->connection) {
					// Only its own restoration shows where that connection leads.
					return null;
				}
				$this->all[spl_object_id($value)] ??= $make($value);
				$last = $variable;
			}
		}
		return $last === null ? null : [$references[0], $last];
	}

	/**
	 * @param array<mixed> $arguments
	 * @return array<mixed>
	 */
	private function dataOf(object $owner, array $arguments): array
	{
		if (Restorer::restoresAsUsual($owner)) {
			// Laravel leaves the data as it is, so only a job that takes a lock has to search it.
			return $arguments;
		}
		if (is_array($arguments[0] ?? null)) {
			$isQueued = static fn (mixed $value): bool => $value instanceof ModelIdentifier;
			$this->identifiers[$owner] = array_filter($arguments[0], $isQueued);
		}
		// An own method can move its data into properties, and replace the identifiers in it with models.
		return $this->modelsIn([$arguments, (array) $owner]);
	}
}
