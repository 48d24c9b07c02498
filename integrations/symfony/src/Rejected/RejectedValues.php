<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Reload\Unflushed;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\Form\FormInterface;
use Symfony\Component\HttpFoundation\Response;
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

	/** @var list<array{Edit, Closure(): bool}> the latest failed validations since the last flush */
	private array $doubtful = [];

	private Rejections $ofForms;

	/** The older failed validations since the last flush. */
	private Rejections $ofValidator;

	/** What validate() has rejected, and a flush has already left out. */
	private Rejections $leftOut;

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
		$this->ofValidator = new Rejections();
		$this->leftOut = new Rejections();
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

	/** Call it before a callback, whose own changes must not be left out because of an earlier form. */
	public function judgeForms(): void
	{
		$forms = [];
		foreach ($this->forms as $form => $_) {
			$forms[] = $form;
		}
		array_map($this->judge(...), $forms);
		$this->ofForms->extendToWholeEntities($this->databases->managers);
	}

	/**
	 * @param array<EntityManagerInterface> $managers
	 * @param bool $hasWritten whether the callback has sent a write, by SQL or by a flush
	 * @param mixed $result what the callback has returned
	 */
	public function flush(array $managers, bool $hasWritten, mixed $result = null): void
	{
		$this->judgeForms();
		$rejections = $this->takeValidations(!$hasWritten && $result instanceof Response
			&& $result->getStatusCode() >= Response::HTTP_BAD_REQUEST);
		$withheld = new Withheld();
		$validated = new Withheld();
		try {
			$this->ofForms->withhold($managers, $withheld);
			$this->leftOut->withhold($managers, $withheld);
			$rejections->withhold($managers, $validated);
			// If the callback has changed anything else, half of its work would be lost.
			if ($validated->names !== [] && Unflushed::changesOfApplication($managers) !== []) {
				$validated->restore();
				$validated = new Withheld();
			} else {
				$this->leftOut->absorb($rejections);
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

	/** @param bool $isRefusal false: the callback has gone on, so its failed validations were only warnings */
	private function takeValidations(bool $isRefusal): Rejections
	{
		if ($isRefusal) {
			$this->settleDoubts(keep: 0);
		}
		$rejections = $isRefusal ? $this->ofValidator : new Rejections();
		$this->ofValidator = new Rejections();
		$this->doubtful = [];
		return $rejections;
	}

	private function settleDoubts(int $keep): void
	{
		$due = array_splice($this->doubtful, 0, max(0, count($this->doubtful) - $keep));
		foreach ($due as [$edit, $isStillInvalid]) {
			if ($isStillInvalid()) {
				$this->ofValidator->add($edit);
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
			$this->ofForms->add($edit);
		} elseif (!$edit->isAccepted) {
			$edit->isAccepted = true;
			foreach ([$this->ofForms, $this->ofValidator, $this->leftOut] as $rejections) {
				$rejections->accept($edit);
			}
		}
	}
}
