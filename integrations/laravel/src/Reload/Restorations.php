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

	/** How often the job has used a database, apart from the restorations before its work. */
	public int $uses = 0;

	public int $usesAtWork = 0;

	/** Whether the watch has ended while the job was still running. */
	public bool $hasGap = false;

	/** @var WeakReference<object>|null the object that Laravel's handler had unserialized before the gap */
	public ?WeakReference $command = null;

	private function __construct()
	{
		$this->given = new WeakMap();
		$this->identifiers = new WeakMap();
	}

	public static function of(Job $queued): self
	{
		self::$jobs ??= new WeakMap();
		return self::$jobs[$queued] ??= new self();
	}

	/** PHP 8.2 never frees an entry whose data leads back to its job. */
	public static function forgetFinished(): void
	{
		foreach (self::$jobs ?? [] as $queued => $seen) {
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
		return array_intersect_key($graph->models, array_filter($graph->owners, static fn ($all) => isset($all[0])));
	}

	/** @param list<array{object, array<mixed>}> $owners each with the arguments of its call, innermost first */
	public function add(Job $queued, ModelIdentifier $identifier, ?object $restorer, array $owners, Connection $db): void
	{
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
		$this->all[spl_object_id($identifier)] = new Restoration(
			$identifier,
			$restorer === null ? null : WeakReference::create($restorer),
			$references,
			Origin::record($queued, $db),
		);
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
			$this->identifiers[$owner] = array_filter($arguments[0], static fn ($one) => $one instanceof ModelIdentifier);
		}
		// An own method can move its data into properties, and replace the identifiers in it with models.
		return $this->modelsIn([$arguments, (array) $owner]);
	}
}
