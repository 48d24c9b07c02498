<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Flush;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Reload\Unflushed;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\Form\AbstractTypeExtension;
use Symfony\Component\Form\Extension\Core\Type\FormType;
use Symfony\Component\Form\FormBuilderInterface;
use Symfony\Component\Form\FormEvent;
use Symfony\Component\Form\FormEvents;
use Symfony\Component\Form\FormInterface;
use WeakMap;

/**
 * Reports each submission, and the entities that its data is or holds. Even a form without a mapped field may write to
 * them, from a listener.
 *
 * @internal
 */
final class FormExtension extends AbstractTypeExtension
{
	/**
	 * For the root of each running submission, its entities by object id, with their properties from before.
	 *
	 * @var WeakMap<FormInterface<mixed>, array<int, array{object, array<string, mixed>}>>
	 */
	private WeakMap $entities;

	public function __construct(private readonly FlushGuard $guard, private readonly Databases $databases)
	{
		$this->entities = new WeakMap();
	}

	public static function getExtendedTypes(): iterable
	{
		return [FormType::class];
	}

	/**
	 * @param FormBuilderInterface<mixed> $builder
	 * @param array<mixed> $options
	 */
	public function buildForm(FormBuilderInterface $builder, array $options): void
	{
		$builder->addEventListener(FormEvents::PRE_SUBMIT, $this->beforeWrite(...), 4096);
		$builder->addEventListener(FormEvents::SUBMIT, $this->afterWrite(...), 4096);
		$builder->addEventListener(FormEvents::POST_SUBMIT, $this->afterValidation(...), -4096);
	}

	private function beforeWrite(FormEvent $event): void
	{
		$form = $event->getForm();
		if ($form->isRoot()) {
			$this->guard->beforeSubmit();
		}
		// The view data of a choice is only its ID, so the chosen entity is not noted.
		$data = $form->getViewData();
		if ($this->managerOf($data) !== null) {
			$this->note($form, $data);
			return;
		}
		// A property path may write to an entity that the data holds.
		foreach (is_object($data) ? get_mangled_object_vars($data) : (array) $data as $part) {
			$this->note($form, $part);
		}
	}

	/** The form may have created its entity. */
	private function afterWrite(FormEvent $event): void
	{
		if ($event->getForm()->getConfig()->getDataClass() !== null) {
			$this->note($event->getForm(), $event->getData());
		}
	}

	private function afterValidation(FormEvent $event): void
	{
		$form = $event->getForm();
		$own = $this->entities[$form] ?? [];
		unset($this->entities[$form]);
		$next = array_column($own, 0);
		$seen = $own;
		while (($entity = array_pop($next)) !== null) {
			$manager = $this->managerOf($entity);
			if ($manager === null) {
				continue;
			}
			$properties = Entities::properties($entity);
			$before = $own[spl_object_id($entity)][1] ?? null;
			if ($before !== null || Unflushed::fieldsOf($manager, $entity, ifPersisted: true) !== []) {
				$isSet = static fn (mixed $value, string $name): bool => $value !== ($before[$name] ?? null);
				$values = $before === null ? [] : array_filter($properties, $isSet, ARRAY_FILTER_USE_BOTH);
				$this->guard->submissions->add($form, $manager, $entity, $values);
			}
			// A setter or a property path may have changed an entity that this one refers to.
			foreach (array_filter($properties, is_object(...)) as $held) {
				if (!isset($seen[spl_object_id($held)])) {
					$seen[spl_object_id($held)] = true;
					$next[] = $held;
				}
			}
		}
	}

	/** @param FormInterface<mixed> $form */
	private function note(FormInterface $form, mixed $value): void
	{
		if ($this->managerOf($value) !== null) {
			$this->entities[$form->getRoot()] ??= [];
			$this->entities[$form->getRoot()][spl_object_id($value)] ??= [$value, Entities::properties($value)];
		}
	}

	private function managerOf(mixed $value): ?EntityManagerInterface
	{
		return is_object($value) ? Entities::managerOf($this->databases->fencedManagers(), $value) : null;
	}
}
