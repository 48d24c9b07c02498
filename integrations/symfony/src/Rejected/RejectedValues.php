<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\Form\FormInterface;
use WeakMap;

/**
 * A form writes to its entities before it is validated, even without a valid CSRF token, and relies on nobody flushing
 * them. This gives run() and once() a flush that saves everything else.
 *
 * @internal
 */
final class RejectedValues
{
	/** How many failed validations may wait for a flush. A long import must not keep every invalid row alive. */
	private const MAX_DOUBTFUL = 100;

	/** @var WeakMap<FormInterface<mixed>, Edit> the forms to which a controller may still add an error */
	private WeakMap $forms;

	/** @var FormInterface<mixed>|null keeps the last form, whose action may have returned before the flush */
	private ?FormInterface $lastForm = null;

	/** @var list<array{Edit, Closure(): bool}> the failed validations since the last flush */
	private array $doubtful = [];

	/** @var array<int, non-empty-list<EntityEdit>> the rejected ones, by object id and with the latest first */
	private array $edits = [];

	/** @var WeakMap<object, true> the objects that were rejected before they were stored */
	private WeakMap $new;

	public function __construct(private readonly Databases $databases)
	{
		$this->reset();
	}

	public function reset(): void
	{
		$this->forms = new WeakMap();
		$this->new = new WeakMap();
		$this->lastForm = null;
		$this->doubtful = $this->edits = [];
	}

	public function begin(): Edit
	{
		return new Edit($this->databases->managers);
	}

	/** @param FormInterface<mixed> $form */
	public function addForm(FormInterface $form, Edit $edit): void
	{
		$this->judge($this->lastForm);
		$this->lastForm = $form;
		$this->forms[$form] = $edit;
	}

	/** @param Closure(): bool $isStillInvalid the application may correct the values before the flush */
	public function addValidation(Edit $edit, Closure $isStillInvalid): void
	{
		$this->settleDoubts(keep: self::MAX_DOUBTFUL - 1);
		$this->doubtful[] = [$edit, $isStillInvalid];
	}

	/** @param array<EntityManagerInterface> $managers */
	public function flush(array $managers): void
	{
		$withheld = new Withheld();
		try {
			$this->withhold($managers, $withheld);
			foreach ($managers as $manager) {
				$manager->flush();
			}
		} finally {
			$withheld->restore();
		}
		if ($withheld->names !== []) {
			$this->databases->logger?->notice(
				'These changes were not saved, because their form or entity is invalid: {changes}. To save them all '
					. 'the same, call flush() yourself.',
				['changes' => implode(', ', array_keys($withheld->names))],
			);
		}
	}

	/** @param array<EntityManagerInterface> $managers */
	private function withhold(array $managers, Withheld $withheld): void
	{
		$forms = [];
		foreach ($this->forms as $form => $_) {
			$forms[] = $form;
		}
		array_map($this->judge(...), $forms);
		$this->settleDoubts(keep: 0);
		$this->edits = array_filter($this->edits, self::isManaged(...));
		foreach (array_merge(...$this->edits) as $edit) {
			if (in_array($edit->manager, $managers, true)) {
				$edit->withhold($withheld);
			}
		}
		foreach (count($this->new) > 0 ? $managers : [] as $manager) {
			(new NewEntities($manager, $this->new))->withhold($withheld);
		}
	}

	private function settleDoubts(int $keep): void
	{
		foreach (array_splice($this->doubtful, 0, max(0, count($this->doubtful) - $keep)) as [$edit, $isStillInvalid]) {
			if ($isStillInvalid()) {
				$this->reject($edit);
			}
		}
	}

	/** @param FormInterface<mixed>|null $form */
	private function judge(?FormInterface $form): void
	{
		$edit = $form === null ? null : $this->forms[$form] ?? null;
		if ($form === null || $edit === null) {
			return;
		}
		if (!$form->isValid()) {
			unset($this->forms[$form]);
			$this->reject($edit);
		} elseif (!$edit->isAccepted) {
			$this->accept($edit);
		}
	}

	private function accept(Edit $edit): void
	{
		$edit->isAccepted = true;
		foreach ($edit->submitted as $id => $properties) {
			foreach ($this->edits[$id] ?? [] as $earlier) {
				array_map($earlier->accept(...), $properties);
			}
		}
		foreach ($edit->new as $object) {
			unset($this->new[$object]);
		}
	}

	private function reject(Edit $edit): void
	{
		// Let go of what clear() has detached, because an import may never take a lock.
		while (($oldest = array_key_first($this->edits)) !== null && !self::isManaged($this->edits[$oldest])) {
			unset($this->edits[$oldest]);
		}
		foreach ($edit->entities as $id => $one) {
			$this->edits[$id] = [$one, ...$this->edits[$id] ?? []];
		}
		foreach ($edit->new as $object) {
			$this->new[$object] = true;
		}
	}

	/** @param non-empty-list<EntityEdit> $edits those of one entity */
	private static function isManaged(array $edits): bool
	{
		return $edits[0]->manager->contains($edits[0]->entity);
	}
}
