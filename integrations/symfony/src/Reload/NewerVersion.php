<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Mapping\ClassMetadata;
use RedisLock\Pdo\Table\Claim;
use UnitEnum;

/**
 * An entity that has received the values of a newer version, and keeps its old version number. If the application
 * assigns a value that the reload has already set, such as the status "paid", Doctrine sees no change and checks no
 * version. This class tells whether a flush may hide a conflict in that way.
 *
 * An entity that the work does not name must not fail that flush, because the flush may record a payment.
 *
 * A conflict that is certain throws before the handler, because a later refusal could follow a payment. An entity that
 * only has a newer version is not refused that early, because the work may still call refresh(). The entity still
 * receives the newer values, because a check of its old values could cause a second payment. If an assignment cannot be
 * detected, Subject decides whether the work concerns the entity.
 *
 * A version that the application's own SQL has raised counts as newer too. Neither the fence table nor a statement's
 * text tells who has written a row, and a rival may have written the row as well.
 *
 * @internal
 */
final class NewerVersion
{
	private readonly mixed $version;

	/** @var array<string, string> the reloaded strings. Even the assignment of an equal string can be detected */
	private array $strings = [];

	/** Whether the reload has set a value whose assignment cannot be detected, such as a number or an enum case. */
	private bool $hasUntracedValue = false;

	/** @var array<Closure(): ?Claim> for each handler or callback that names this entity, its claim while it runs */
	private array $users = [];

	/** @param ClassMetadata<object> $class */
	public function __construct(public readonly ClassMetadata $class, public readonly object $entity)
	{
		$this->version = $class->getFieldValue($entity, (string) $class->versionField);
	}

	/**
	 * Whether any assignment of these values would be noticed after the reload has set them.
	 *
	 * @param array<string, mixed> $values
	 */
	public function canTrace(array $values): bool
	{
		return count(array_filter($values, $this->leavesTrace(...), ARRAY_FILTER_USE_BOTH)) === count($values);
	}

	/** @param mixed $value as Doctrine has it in the original data */
	public function noteReloaded(string $field, mixed $value): void
	{
		unset($this->strings[$field]);
		$current = $this->class->getFieldValue($this->entity, $field);
		if (!$this->leavesTrace($value, $field) || (is_string($value) && $current !== $value)) {
			$this->hasUntracedValue = true;
		} elseif (is_string($value)) {
			$this->strings[$field] = $current;
		}
	}

	public function noteWork(EntityManagerInterface $manager, Subject $subject): void
	{
		$this->users = array_filter($this->users, static fn (Closure $claim): bool => $claim() !== null);
		if ($this->hasUntracedValue && $subject->concerns($manager, $this->entity)) {
			$this->users[] = $subject->watchClaim();
		}
	}

	/** @return list<Claim> the claims of the running work that names this entity */
	public function claimsOfUsers(): array
	{
		return array_values(array_filter(array_map(static fn (Closure $claim): ?Claim => $claim(), $this->users)));
	}

	public function isRefreshed(): bool
	{
		return $this->class->getFieldValue($this->entity, (string) $this->class->versionField) !== $this->version;
	}

	/** @param array<int, true> $linked the entities to which the flush adds a reference */
	public function mayHideConflict(array $linked): bool
	{
		foreach ($this->strings as $field => $string) {
			if (!$this->stillHolds($field, $string)) {
				return true;
			}
		}
		return $this->claimsOfUsers() !== []
			|| ($this->hasUntracedValue && isset($linked[spl_object_id($this->entity)]));
	}

	private function leavesTrace(mixed $value, string $field): bool
	{
		// Treat associations and enums as undetectable. Doctrine reads an enum case as its string, and assigning the
		// same case leaves that very string in place.
		if ($this->class->hasAssociation($field) || isset(((array) $this->class->fieldMappings[$field])['enumType'])) {
			return false;
		}
		if (!is_string($value)) {
			// Doctrine itself treats any other new object as a change, such as an equal date.
			return is_object($value) && !$value instanceof UnitEnum;
		}
		// Accept a numeric string only if the property keeps it as a string, because a typed property may convert a
		// decimal to a number.
		return self::referencesTo($value) !== null
			&& (!is_numeric($value) || is_string($this->class->getFieldValue($this->entity, $field)));
	}

	/**
	 * Whether the field still holds the very string that the reload has set. PHP has no operator for the identity of
	 * strings, so this checks whether reading the field raises the string's reference count.
	 */
	private function stillHolds(string $field, string $string): bool
	{
		$before = self::referencesTo($string);
		$current = $this->class->getFieldValue($this->entity, $field);
		// Accept a different value, because Doctrine checks the version itself when it saves that value.
		return $current !== $string || self::referencesTo($string) > $before;
	}

	/** @return int|null null if PHP does not count the string's references, as for the empty string */
	private static function referencesTo(string $string): ?int
	{
		ob_start();
		debug_zval_dump($string);
		return preg_match('/" refcount\((\d+)\)$/', substr((string) ob_get_clean(), -32), $match) === 1
			? (int) $match[1]
			: null;
	}
}
