<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Doctrine\ORM\EntityManagerInterface;

/**
 * Tells which IDs of one entity class mean the same row. Two IDs that differ only in case, dashes or padding have the
 * same Key, but only the database knows whether they are one row or two. So it is asked when a second spelling appears.
 *
 * @internal
 */
final class Spellings
{
	/** @var array<string, array<string, mixed>> the first ID that had each key */
	private array $first = [];

	/** @var array<string, string> the stored spelling of each one that was looked up */
	private array $stored = [];

	private ?Table $table = null;

	private readonly bool $isAmbiguous;

	/** @param class-string $class */
	public function __construct(
		private readonly EntityManagerInterface $manager,
		private readonly string $class,
		public readonly Key $key,
	) {
		$fields = $manager->getClassMetadata($class)->identifier;
		// A row can only be looked up by its own ID, and an old schema may refer to another column.
		$this->isAmbiguous = array_filter($key->columns, static fn (Column $one): bool => $one->mayHaveTwins) !== []
			&& array_diff($fields, array_keys($key->columns)) === [];
	}

	/**
	 * @param array<string, mixed> $id
	 * @return string equal for two IDs of the same row
	 */
	public function ofId(array $id): string
	{
		$key = $this->key->ofId($id);
		if (!$this->isAmbiguous) {
			return $key;
		}
		$first = $this->first[$key] ??= $id;
		$isFirstRow = $this->spell($id) === $this->spell($first) || $this->lookUp($id) === $this->lookUp($first);
		return $isFirstRow ? $key : $key . $this->lookUp($id);
	}

	/**
	 * @param list<mixed> $row
	 * @param int $place that of the ID's first column
	 */
	public function ofRow(array $row, int $place = 0): string
	{
		if (!$this->isAmbiguous) {
			return $this->key->ofRow($row, $place);
		}
		$id = [];
		foreach ($this->key->columns as $field => $column) {
			$id[$field] = $column->toPhp(Column::text($row[$place++]));
		}
		return $this->ofId($id);
	}

	/** @param array<string, mixed> $id */
	private function spell(array $id): string
	{
		$values = [];
		foreach ($this->key->columns as $field => $column) {
			$values[] = $column->toDatabase($id[$field]);
		}
		return self::join($values);
	}

	/** @param array<string, mixed> $id */
	private function lookUp(array $id): string
	{
		$spelling = $this->spell($id);
		if (!isset($this->stored[$spelling])) {
			$this->table ??= Table::ofEntities($this->manager, $this->manager->getClassMetadata($this->class));
			$row = $this->table->read([$id])[0] ?? null;
			$this->stored[$spelling] = $row === null
				? "missing $spelling"
				: self::join(array_slice($row, 0, count($this->table->key->columns)));
		}
		return $this->stored[$spelling];
	}

	/** @param list<mixed> $values */
	private static function join(array $values): string
	{
		return serialize(array_map(static fn (mixed $value): string => (string) Column::text($value), $values));
	}
}
