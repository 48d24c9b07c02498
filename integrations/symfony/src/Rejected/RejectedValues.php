<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Reload\Unflushed;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\Form\FormInterface;
use WeakMap;

/**
 * A form writes to its entities before it is validated, even without a valid CSRF token, and relies on nobody flushing
 * them. This gives run() and once() a flush that leaves those entities out.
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

	/** @var list<array{Edit, Closure(): bool, Rejections}> the failed validations since the last flush */
	private array $doubtful = [];

	private Rejections $ofForms;

	/** @var list<Rejections> what validate() has rejected outside any callback, and then in each running one */
	private array $ofRunning = [];

	/** What validate() has rejected in callbacks that have ended without writing anything else. */
	private Rejections $ofEnded;

	public function __construct(private readonly Databases $databases)
	{
		$this->reset();
	}

	public function reset(): void
	{
		$this->forms = new WeakMap();
		$this->lastForm = null;
		$this->doubtful = [];
		$this->ofForms = new Rejections();
		$this->ofEnded = new Rejections();
		$this->ofRunning = array_map(static fn (): Rejections => new Rejections(), $this->ofRunning ?: [null]);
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
		$this->doubtful[] = [$edit, $isStillInvalid, $this->ofRunning[count($this->ofRunning) - 1]];
	}

	/**
	 * @template T
	 * @param Closure(): T $work a callback of run() or once(), followed by its flush
	 * @return T
	 */
	public function during(Closure $work): mixed
	{
		// What this callback changes is its own work, and must not be left out because of an earlier form.
		$this->judgeForms();
		$own = $this->ofRunning[] = new Rejections();
		try {
			return $work();
		} finally {
			array_pop($this->ofRunning);
			$this->ofEnded->absorb($own);
		}
	}

	/**
	 * @param array<EntityManagerInterface> $managers
	 * @param bool $hasWritten whether the callback has sent a write, by SQL or by a flush
	 */
	public function flush(array $managers, bool $hasWritten): void
	{
		$this->judgeForms();
		$this->settleDoubts(keep: 0);
		$withheld = new Withheld();
		$validated = new Withheld();
		try {
			$this->ofForms->withhold($managers, $withheld);
			$this->ofEnded->withhold($managers, $withheld);
			foreach ($this->ofRunning as $rejections) {
				$rejections->withhold($managers, $validated);
			}
			// A callback that writes anything else may only have wanted a warning, and half of its work would be lost.
			if ($validated->names !== [] && ($hasWritten || Unflushed::changesOfApplication($managers) !== [])) {
				$validated->restore();
				$validated = new Withheld();
				array_map(static fn (Rejections $one) => $one->clear(), $this->ofRunning);
			}
			foreach ($managers as $manager) {
				$manager->flush();
			}
		} finally {
			$validated->restore();
			$withheld->restore();
		}
		$names = array_keys($withheld->names + $validated->names);
		if ($names !== []) {
			$this->databases->logger?->notice(
				'These changes were not saved, because their form or entity is invalid: {changes}. To save them all '
					. 'the same, call flush() yourself.',
				['changes' => implode(', ', $names)],
			);
		}
	}

	private function settleDoubts(int $keep): void
	{
		$due = array_splice($this->doubtful, 0, max(0, count($this->doubtful) - $keep));
		foreach ($due as [$edit, $isStillInvalid, $rejections]) {
			if ($isStillInvalid()) {
				$rejections->add($edit);
			}
		}
	}

	private function judgeForms(): void
	{
		$forms = [];
		foreach ($this->forms as $form => $_) {
			$forms[] = $form;
		}
		array_map($this->judge(...), $forms);
		$this->ofForms->extendToWholeEntities($this->databases->managers);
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
			$this->ofForms->add($edit);
		} elseif (!$edit->isAccepted) {
			$edit->isAccepted = true;
			foreach ([$this->ofForms, $this->ofEnded, ...$this->ofRunning] as $rejections) {
				$rejections->accept($edit);
			}
		}
	}
}
