<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\UnitOfWork;
use LogicException;
use RedisLock\Symfony\Reload\EntityField;
use ReflectionProperty;

/**
 * What one flush must not see. Doctrine cannot flush in part, so the changes are taken back, and made again afterwards.
 *
 * @internal
 */
final class Withheld
{
	/** @var array<string, true> a description of each change, without values or IDs */
	public array $names = [];

	/** @var list<Closure(): mixed> */
	private array $restorers = [];

	/** @param Closure(): mixed $restore */
	public function add(Closure $restore): void
	{
		$this->restorers[] = $restore;
	}

	public function isEmpty(): bool
	{
		return $this->restorers === [];
	}

	public function restore(): void
	{
		while (($restore = array_pop($this->restorers)) !== null) {
			$restore();
		}
	}

	public function setField(EntityManagerInterface $manager, object $entity, string $field, mixed $value): void
	{
		$class = $manager->getClassMetadata($entity::class);
		$set = static function (mixed $value) use ($manager, $class, $entity, $field): void {
			try {
				$class->setFieldValue($entity, $field, $value);
			} catch (LogicException) {
				// It is part of an immutable embedded value.
				EntityField::set($manager, $entity, $field, $value);
			}
		};
		$current = $class->getFieldValue($entity, $field);
		$set($value);
		$this->add(static fn () => $set($current));
		$this->names["$class->name::\$$field"] = true;
	}

	/** @param string $mangled the property's key in get_mangled_object_vars() */
	public function setProperty(object $entity, string $mangled, mixed $value): void
	{
		$parts = explode("\0", $mangled);
		/** @var class-string $owner */
		$owner = ($parts[1] ?? '*') === '*' ? $entity::class : $parts[1];
		$property = new ReflectionProperty($owner, end($parts));
		// Bypass a property hook, as Doctrine does.
		// @phpstan-ignore function.impossibleType (the method is new in PHP 8.4)
		$set = method_exists($property, 'setRawValue') ? $property->setRawValue(...) : $property->setValue(...);
		$current = get_mangled_object_vars($entity)[$mangled];
		$set($entity, $value);
		$this->add(static fn () => $set($entity, $current));
	}

	/** Sets or, with null, removes an entry of the unit of work for which Doctrine has no method. */
	public static function setEntry(UnitOfWork $unit, string $list, object $object, mixed $value): void
	{
		$property = new ReflectionProperty(UnitOfWork::class, $list);
		$entries = $property->getValue($unit);
		unset($entries[spl_object_id($object)]);
		$property->setValue($unit, $entries + array_filter([spl_object_id($object) => $value]));
	}
}
