<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\Scope;
use ReflectionFunction;
use Stringable;
use WeakMap;

/**
 * What the work under a lock is about: the lock's name, and the values in its message or in its callback's closure.
 *
 * @internal
 */
final class Subject
{
	/**
	 * How deep the search for values goes. The callback of run() is two closures deep, and may have its own closures
	 * and lists.
	 */
	private const DEPTH = 6;

	/** @var list<mixed>|null */
	private ?array $values = null;

	private readonly ?Claim $claim;

	/**
	 * @var WeakMap<object, true> the entities that concerns() has accepted. They are remembered because the reload may
	 *        replace the value that matched
	 */
	private WeakMap $concerned;

	/** @var list<string> */
	private readonly array $locks;

	/**
	 * @param list<string> $locks the names of the work's fenced locks. If the work has none, the name of the
	 *        connection's innermost claim is used, such as the claim of a batch that the work triggers
	 */
	public function __construct(private readonly string $connection, private readonly object $message, array $locks)
	{
		$this->claim = array_reverse(Scope::claimsOn($connection))[0] ?? null;
		$this->locks = $locks ?: [$this->claim->name ?? ''];
		$this->concerned = new WeakMap();
	}

	/** Whether the work names this entity, or the work's lock names another entity that this entity refers to. */
	public function concerns(EntityManagerInterface $manager, object $entity): bool
	{
		if (isset($this->concerned[$entity]) || $this->names($manager, $entity) || $this->owns($manager, $entity)) {
			return $this->concerned[$entity] = true;
		}
		return false;
	}

	/**
	 * @return Closure(): ?Claim returns the work's claim while the work runs, and null afterwards. The closure holds no
	 *        reference to the message
	 */
	public function watchClaim(): Closure
	{
		$connection = $this->connection;
		$claim = $this->claim;
		return static fn (): ?Claim => in_array($claim, Scope::claimsOn($connection), true) ? $claim : null;
	}

	private function names(EntityManagerInterface $manager, object $entity): bool
	{
		$this->values ??= self::valuesIn(get_mangled_object_vars($this->message), self::DEPTH);
		$isNamed = fn (mixed $part): bool => $this->hasValue($part) || $this->wordsBefore($part) !== [];
		foreach (self::keys($manager, $entity) as $key) {
			if (array_filter($key, $isNamed) === $key) {
				return true;
			}
		}
		return in_array($entity, $this->values, true);
	}

	/**
	 * Whether the lock names another entity that this entity refers to. The message's values do not count here, because
	 * any number in a message may equal the ID of some customer.
	 */
	private function owns(EntityManagerInterface $manager, object $entity): bool
	{
		$class = $manager->getClassMetadata($entity::class);
		foreach (array_filter($class->getAssociationNames(), $class->isSingleValuedAssociation(...)) as $field) {
			$target = $class->getFieldValue($entity, $field);
			$isNamed = fn (mixed $part): bool => $this->meansTarget($manager, $part, $field, $target);
			foreach (is_object($target) && $manager->contains($target) ? self::keys($manager, $target) : [] as $key) {
				if (array_filter($key, $isNamed) === $key) {
					return true;
				}
			}
		}
		// Check plain properties too, because a $customerId of 7 refers to the entity that "customer:7" names.
		foreach ($class->getFieldNames() as $field) {
			$value = $class->getFieldValue($entity, $field);
			$isId = is_int($value) || (is_string($value) && $value !== '') || $value instanceof Stringable;
			foreach ($isId ? $this->wordsBefore($value) : [] as $words) {
				if (self::endsWithAny($words, [(string) preg_replace('/(?<=.)(Id|ID|_id)$/D', '', $field)])) {
					return true;
				}
			}
		}
		return false;
	}

	/**
	 * Whether this ID in a lock's name may mean the target. "invoice:7" does not mean customer 7 if Invoice is another
	 * entity class, but "billing:7" may.
	 */
	private function meansTarget(EntityManagerInterface $manager, mixed $id, string $field, object $target): bool
	{
		$classes = array_column($manager->getMetadataFactory()->getLoadedMetadata(), 'name');
		$own = array_filter($classes, static fn (string $class): bool => $target instanceof $class);
		foreach ($this->wordsBefore($id) as $words) {
			if (self::endsWithAny($words, [$field, ...$own]) || !self::endsWithAny($words, $classes)) {
				return true;
			}
		}
		return false;
	}

	/** @param array<string> $names of classes or properties */
	private static function endsWithAny(string $words, array $names): bool
	{
		$plain = static fn (string $text): string => rtrim(strtolower((string) preg_replace('/\W|_/', '', $text)), 's');
		$words = $plain($words);
		foreach ($names as $name) {
			$name = $plain(array_reverse(explode('\\', $name))[0]);
			if ($name !== '' && str_ends_with($words, $name)) {
				return true;
			}
		}
		return false;
	}

	/** @return list<array<mixed>> the parts of the entity's ID, and each unique value by which work could find it */
	private static function keys(EntityManagerInterface $manager, object $entity): array
	{
		$unit = $manager->getUnitOfWork();
		$class = $manager->getClassMetadata($entity::class);
		$keys = $unit->isScheduledForInsert($entity) ? [] : [$unit->getEntityIdentifier($entity)];
		$constraints = $class->table['uniqueConstraints'] ?? [];
		// Skip the unique fields of a proxy that is not loaded yet, because it has no data.
		foreach ($unit->getOriginalEntityData($entity) === [] ? [] : $class->fieldMappings as $field => $mapping) {
			$mapping = (array) $mapping;
			$isUnique = !empty($mapping['unique'])
				|| in_array([$field], array_column($constraints, 'fields'), true)
				|| in_array([$mapping['columnName']], array_column($constraints, 'columns'), true);
			$value = $isUnique ? $class->getFieldValue($entity, $field) : null;
			if ($value !== null && $value !== '') {
				$keys[] = [$value];
			}
		}
		return $keys;
	}

	private function hasValue(mixed $id): bool
	{
		foreach ($this->values ?? [] as $value) {
			// Convert no other object, because the conversion of an entity or a service may do anything.
			$isId = is_string($value) || is_int($value) || (is_object($id) && $value instanceof $id);
			if ($isId && self::text($value) === self::text($id)) {
				return true;
			}
		}
		return false;
	}

	/** @return list<string> the text before each place where a lock's name has this ID as a word */
	private function wordsBefore(mixed $id): array
	{
		$text = self::text($id);
		$words = [];
		foreach ($this->locks as $name) {
			if (stripos($name, $text) !== false) {
				$parts = preg_split('/(?<![[:alnum:]])' . preg_quote($text, '/') . '(?![[:alnum:]])/i', $name);
				array_push($words, ...($parts === false ? [''] : array_slice($parts, 0, -1)));
			}
		}
		return $words;
	}

	private static function text(mixed $id): string
	{
		return is_scalar($id) || $id instanceof Stringable ? (string) $id : print_r($id, true);
	}

	/** @return list<mixed> */
	private static function valuesIn(mixed $value, int $depth): array
	{
		if ($value instanceof Closure) {
			$value = (new ReflectionFunction($value))->getClosureUsedVariables();
		}
		if (!is_array($value)) {
			return [$value];
		}
		$inner = static fn (mixed $one): array => self::valuesIn($one, $depth - 1);
		return $depth === 0 ? [] : array_merge(...array_map($inner, array_values($value)));
	}
}
