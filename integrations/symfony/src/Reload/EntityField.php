<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Mapping\ClassMetadata;
use LogicException;

/**
 * Reads and writes one mapped field of an entity, which may be a part of an embedded value.
 *
 * @internal
 */
final class EntityField
{
	/** @param ClassMetadata<object> $class */
	public function __construct(
		private readonly EntityManagerInterface $manager,
		private readonly ClassMetadata $class,
		private readonly object $entity,
		private readonly string $name,
	) {
	}

	/** @throws LogicException if the property is readonly */
	public function set(mixed $value): void
	{
		$values = [$this->name => $value];
		$embedded = strstr($this->name, '.', before_needle: true);
		if ($embedded !== false) {
			// Give the entity a new embedded value, because the old one may be readonly, or shared with other code.
			foreach (preg_grep("/^$embedded\./", $this->class->getFieldNames()) ?: [] as $sibling) {
				$values += [$sibling => $this->class->getFieldValue($this->entity, $sibling)];
			}
			// The mapping is an array in ORM 2.
			$mapping = (array) $this->class->embeddedClasses[$embedded];
			$blank = $this->manager->getClassMetadata($mapping['class'])->newInstance();
			$this->class->setFieldValue($this->entity, $embedded, $blank);
		}
		foreach ($values as $name => $one) {
			$this->class->setFieldValue($this->entity, $name, $one);
		}
	}
}
