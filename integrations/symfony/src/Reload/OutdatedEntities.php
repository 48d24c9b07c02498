<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Event\OnClearEventArgs;
use Doctrine\ORM\Event\OnFlushEventArgs;
use Doctrine\ORM\Event\PreRemoveEventArgs;
use Doctrine\ORM\Events;
use Doctrine\ORM\OptimisticLockException;
use Doctrine\ORM\UnitOfWork;
use RedisLock\Pdo\Table\Claim;
use WeakMap;
use WeakReference;

/**
 * Fails a flush that relies on an entity which the reload could not bring up to date. The row of such an entity is
 * deleted, has a newer version, or differs from a readonly property.
 *
 * The reload only sets a newer version's values where we can refuse a hidden conflict. Until the application calls
 * refresh(), we refuse the following:
 * - If the entity has only got new strings, or objects such as dates: a flush after one of them was assigned.
 * - If the lock, the message or the callback's variables name the entity, as an object, by its ID or by a unique
 *   column: every flush of that work, its end if it does not flush, and a later flush that adds a reference to the
 *   entity.
 * - The same if the entity refers to one that the lock names, as an invoice does under "customer:7" through an
 *   association or a $customerId.
 *
 * A read-only entity is always reloaded, and never refused. A handler, or a callback with flush: false, is not refused
 * at its end if it has committed SQL and left nothing unflushed, because a retry would repeat that SQL. A conflict
 * stays hidden in such work, and in later work that neither names the entity nor adds a reference to it. The flush of
 * run() is refused even after committed SQL.
 *
 * @internal
 */
final class OutdatedEntities
{
	private const NEWER_VERSION = 'got a newer version before the lock. Call refresh() on the entity at the start of '
		. 'the callback or the handler, outside once(), and repeat your checks.';

	/** @var WeakMap<EntityManagerInterface, WeakReference<self>>|null an entry ends with its manager */
	private static ?WeakMap $listeners = null;

	/** @var WeakReference<UnitOfWork>|null resetManager() keeps the manager's object, and replaces its unit of work */
	private ?WeakReference $unit = null;

	/**
	 * @var array<int, Snapshot> the entities whose rows are deleted. This array and the next three are keyed by object
	 *        id
	 */
	private array $deleted = [];

	/** @var array<int, true> the deleted entities that the application has removed since the last flush */
	private array $removed = [];

	/** @var array<int, NewerVersion> */
	private array $versions = [];

	/** @var array<int, array{object, array<string, true>}> each entity, with the fields that kept an old value */
	private array $readonly = [];

	private function __construct(private readonly EntityManagerInterface $manager)
	{
		// Never remove this listener, because Symfony's event manager crashes if a nested flush removes a listener.
		$manager->getEventManager()->addEventListener([Events::preRemove, Events::onFlush, Events::onClear], $this);
	}

	public static function of(EntityManagerInterface $manager): self
	{
		$listener = self::existing($manager) ?? new self($manager);
		self::$listeners ??= new WeakMap();
		self::$listeners[$manager] = WeakReference::create($listener);
		$listener->followReset();
		return $listener;
	}

	/**
	 * Tells each entity with a newer version about the work. Call this method for each lock, because an entity may have
	 * been outdated since an earlier lock.
	 */
	public static function noteWork(EntityManagerInterface $manager, Subject $subject): void
	{
		$listener = self::existing($manager);
		$listener?->dropFinished();
		foreach ($listener->versions ?? [] as $version) {
			$version->noteWork($manager, $subject);
		}
	}

	/**
	 * Refuses work that may have left a hidden conflict to its caller's flush. Refusing the caller's flush instead
	 * would also reject changes that have nothing to do with the lock. Call it at the end of the work, while its claim
	 * still applies.
	 */
	public static function endWork(Claim $claim): void
	{
		foreach (self::$listeners ?? [] as $manager => $weak) {
			$listener = $weak->get();
			$listener?->dropFinished();
			foreach ($listener->versions ?? [] as $version) {
				// Do not refuse work that has committed SQL, because a retry would repeat that SQL.
				$isCommitted = $claim->hasWritten && !$manager->getConnection()->isTransactionActive();
				$isUsed = in_array($claim, $version->claimsOfUsers(), true);
				if ($isUsed && (!$isCommitted || Unflushed::in([$manager]) !== [])) {
					$listener?->refuse($version->entity, self::NEWER_VERSION);
				}
			}
		}
	}

	public function addDeleted(object $entity): void
	{
		$class = $this->manager->getClassMetadata($entity::class);
		$this->deleted[spl_object_id($entity)] = new Snapshot($class, $entity);
	}

	/** @param list<string> $fields the fields that have received the newer version's values */
	public function addNewerVersion(object $entity, array $fields): void
	{
		$id = spl_object_id($entity);
		if (!isset($this->versions[$id]) || $this->versions[$id]->isRefreshed()) {
			$this->versions[$id] = new NewerVersion($this->manager->getClassMetadata($entity::class), $entity);
		}
		$original = $this->manager->getUnitOfWork()->getOriginalEntityData($entity);
		foreach ($fields as $field) {
			$this->versions[$id]->noteReloaded($field, $original[$field]);
		}
	}

	public function addReadonly(object $entity, string $field): void
	{
		$this->readonly[spl_object_id($entity)] ??= [$entity, []];
		$this->readonly[spl_object_id($entity)][1][$field] = true;
	}

	public function preRemove(PreRemoveEventArgs $event): void
	{
		if (isset($this->deleted[spl_object_id($event->getObject())])) {
			$this->removed[spl_object_id($event->getObject())] = true;
		}
	}

	public function onClear(OnClearEventArgs $event): void
	{
		if ($this->isOurs($event->getObjectManager())) {
			$this->forgetAll();
		}
	}

	public function onFlush(OnFlushEventArgs $event): void
	{
		if (!$this->isOurs($event->getObjectManager())) {
			return;
		}
		$this->dropFinished();
		[$entity, $reason] = $this->findDeleted() ?? $this->findNewerVersion() ?? $this->findReadonly() ?? [null, ''];
		if ($entity !== null) {
			$this->refuse($entity, $reason);
		}
	}

	private function refuse(object $entity, string $reason): never
	{
		$class = $this->manager->getClassMetadata($entity::class)->name;
		// Close the manager to prevent a later flush, because Doctrine already counts the changes as saved during a
		// flush.
		$this->manager->close();
		throw new OptimisticLockException("Nothing was flushed, because the row of a $class $reason", $entity);
	}

	private static function existing(EntityManagerInterface $manager): ?self
	{
		return (self::$listeners[$manager] ?? null)?->get();
	}

	/** Whether an event comes from this object's manager. The managers of one connection share their listeners. */
	private function isOurs(EntityManagerInterface $manager): bool
	{
		return $manager->getUnitOfWork() === $this->manager->getUnitOfWork();
	}

	private function followReset(): void
	{
		if ($this->unit?->get() !== $this->manager->getUnitOfWork()) {
			$this->unit = WeakReference::create($this->manager->getUnitOfWork());
			$this->forgetAll();
		}
	}

	private function forgetAll(): void
	{
		$this->deleted = [];
		$this->removed = [];
		$this->versions = [];
		$this->readonly = [];
	}

	private function dropFinished(): void
	{
		$this->followReset();
		foreach ($this->versions as $id => $version) {
			if ($version->isRefreshed() || !$this->manager->contains($version->entity)) {
				unset($this->versions[$id]);
			}
		}
	}

	/** @return array{object, string}|null */
	private function findDeleted(): ?array
	{
		$unit = $this->manager->getUnitOfWork();
		// Refuse the removal of a deleted row only if the flush also writes. The removal alone is harmless, but with
		// other writes it could redeem a voucher twice.
		$writes = $unit->getScheduledEntityUpdates() !== [] || $unit->hasPendingInsertions();
		foreach ($this->deleted as $id => $snapshot) {
			$isRemoved = isset($this->removed[$id]);
			if (!$isRemoved && $snapshot->changedFields() === []) {
				continue;
			}
			unset($this->deleted[$id], $this->removed[$id]);
			$entity = $snapshot->entity;
			$isDetached = $unit->getEntityState($entity, UnitOfWork::STATE_DETACHED) === UnitOfWork::STATE_DETACHED;
			if (!$isDetached && !$unit->isInIdentityMap($entity) && !$unit->isEntityScheduled($entity)) {
				if ($writes || !$isRemoved) {
					return [$entity, 'was deleted before the lock. Load the entity with find() inside the callback '
						. 'or the handler, and check for null.'];
				}
			}
		}
		return null;
	}

	/** @return array{object, string}|null */
	private function findNewerVersion(): ?array
	{
		$linked = $this->versions === [] ? [] : $this->linkedEntities();
		foreach ($this->versions as $version) {
			if ($version->mayHideConflict($linked)) {
				return [$version->entity, self::NEWER_VERSION];
			}
		}
		return null;
	}

	/** @return array{object, string}|null */
	private function findReadonly(): ?array
	{
		foreach ($this->readonly as [$entity, $fields]) {
			$changes = $this->manager->getUnitOfWork()->getEntityChangeSet($entity);
			foreach (array_keys(array_intersect_key($fields, $changes)) as $field) {
				return [$entity, "got another $field before the lock, and the reload cannot change a readonly "
					. 'property. Load the entity inside the callback or the handler.'];
			}
		}
		return null;
	}

	/** @return array<int, true> the entities to which the flush adds a reference */
	private function linkedEntities(): array
	{
		$unit = $this->manager->getUnitOfWork();
		$linked = [];
		foreach ($unit->getScheduledEntityInsertions() + $unit->getScheduledEntityUpdates() as $entity) {
			foreach ($unit->getEntityChangeSet($entity) as $change) {
				if (is_array($change) && is_object($change[1])) {
					$linked[spl_object_id($change[1])] = true;
				}
			}
		}
		return $linked;
	}
}
