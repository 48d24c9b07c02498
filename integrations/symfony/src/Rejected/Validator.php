<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Doctrine\Common\Collections\Collection;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\Form\FormInterface;
use Symfony\Component\Validator\Constraint;
use Symfony\Component\Validator\Constraints\GroupSequence;
use Symfony\Component\Validator\ConstraintViolationListInterface;
use Symfony\Component\Validator\Context\ExecutionContextInterface;
use Symfony\Component\Validator\Mapping\MetadataInterface;
use Symfony\Component\Validator\Validator\ContextualValidatorInterface;
use Symfony\Component\Validator\Validator\ValidatorInterface;

/**
 * Notes an entity that code under a lock has changed and then found invalid without a form, as an API's action does.
 * Other constraints or groups than the default ones may only ask a question, such as whether a draft can be published.
 *
 * @internal
 */
final class Validator implements ValidatorInterface
{
	public function __construct(
		private readonly ValidatorInterface $inner,
		private readonly RejectedValues $rejected,
		private readonly Databases $databases,
	) {
	}

	public function validate(
		mixed $value,
		Constraint|array|null $constraints = null,
		string|GroupSequence|array|null $groups = null,
	): ConstraintViolationListInterface {
		$violations = $this->inner->validate($value, $constraints, $groups);
		$names = $groups instanceof GroupSequence ? $groups->groups : (array) $groups;
		$isDefault = $constraints === null && ($names === [] || in_array(Constraint::DEFAULT_GROUP, $names, true));
		$isObject = is_object($value) && !$value instanceof FormInterface;
		if (count($violations) > 0 && $isDefault && $isObject && Scope::on($this->databases->names[0]) !== []) {
			$edit = $this->causeOf($value, $violations);
			if ($edit !== null) {
				$isStillInvalid = fn (): bool => count($this->inner->validate($value, null, $groups)) > 0;
				$this->rejected->addValidation($edit, $isStillInvalid);
			}
		}
		return $violations;
	}

	public function validateProperty(
		object $object,
		string $propertyName,
		string|GroupSequence|array|null $groups = null,
	): ConstraintViolationListInterface {
		return $this->inner->validateProperty($object, $propertyName, $groups);
	}

	public function validatePropertyValue(
		object|string $objectOrClass,
		string $propertyName,
		mixed $value,
		string|GroupSequence|array|null $groups = null,
	): ConstraintViolationListInterface {
		return $this->inner->validatePropertyValue($objectOrClass, $propertyName, $value, $groups);
	}

	public function startContext(): ContextualValidatorInterface
	{
		return $this->inner->startContext();
	}

	public function inContext(ExecutionContextInterface $context): ContextualValidatorInterface
	{
		return $this->inner->inContext($context);
	}

	public function getMetadataFor(mixed $value): MetadataInterface
	{
		return $this->inner->getMetadataFor($value);
	}

	public function hasMetadataFor(mixed $value): bool
	{
		return $this->inner->hasMetadataFor($value);
	}

	/** @return Edit|null null if the violations only concern stored values, which no flush makes worse */
	private function causeOf(object $root, ConstraintViolationListInterface $violations): ?Edit
	{
		$edit = $this->rejected->begin();
		$blamed = [];
		foreach ($violations as $violation) {
			$value = $root;
			$path = preg_split('/[.\[\]]+/', $violation->getPropertyPath(), flags: PREG_SPLIT_NO_EMPTY) ?: [''];
			foreach ($path as $step) {
				if ($value instanceof Collection || !is_object($value)) {
					$value = is_array($value) || $value instanceof Collection ? $value[$step] ?? null : null;
					continue;
				}
				$edit->add($value, sinceLoad: true);
				$mangled = get_mangled_object_vars($value);
				$properties = array_combine(array_map(EntityEdit::propertyOf(...), array_keys($mangled)), $mangled);
				// A constraint on the class or on a getter may concern any property.
				$blamed[] = [spl_object_id($value), array_key_exists($step, $properties) ? $step : null];
				$value = $properties[$step] ?? null;
			}
			if (is_object($value) && !$value instanceof Collection) {
				$edit->add($value, sinceLoad: true);
				$blamed[] = [spl_object_id($value), null];
			}
		}
		$changes = $edit->finish();
		$edit->addMovedMembers();
		foreach ($blamed as [$id, $property]) {
			$changed = array_map(EntityEdit::propertyOf(...), $changes[$id] ?? []);
			if ($property === null ? $changed !== [] : in_array($property, $changed, true)) {
				return $edit;
			}
		}
		return array_filter($edit->new, $this->isEntity(...)) === [] ? null : $edit;
	}

	private function isEntity(object $object): bool
	{
		foreach ($this->databases->managers as $manager) {
			$classes = $manager->getMetadataFactory();
			if (!$classes->isTransient($object::class) && !$classes->getMetadataFor($object::class)->isEmbeddedClass) {
				return true;
			}
		}
		return false;
	}
}
