<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Eloquent\Relations\Relation;

/**
 * Searches untrusted strings for model identifiers, without unserializing them. The application may have restored a
 * model from such a string, or a visitor may have written it, and nothing tells the two apart.
 *
 * It only returns numbers, about a model that the job really has. Never let it return a class, a key or the name of a
 * relation, because Eloquent would call that name as a method.
 *
 * @internal
 */
final class TextSearch
{
	/** No part can match into the next identifier, so a visitor's text can neither hide one nor slow the search. */
	private const IDENTIFIER = <<<'REGEX'
		~ Identifier":\d++:\{ s:5:"class"; s:\d++:"([^"]++)";
			s:2:"id"; ( i:-?\d++; | s:\d++:"[^"]*+"; | a:\d++:\{[^{}]*+\} )
			s:9:"relations"; a:\d++:\{([^{}]*+)\} ~x
		REGEX;

	/**
	 * @var array<array-key, array<string, list<array<array-key, int>>>> by key and class, for each identifier of that
	 *      row: the names of its relations, as keys
	 */
	private array $found = [];

	/**
	 * @param list<string> $texts
	 * @param array<array-key, array<Model>> $held the job's models, by their key
	 */
	public function __construct(array $texts, array $held)
	{
		foreach ($texts as $text) {
			preg_match_all(self::IDENTIFIER, $text, $identifiers, PREG_SET_ORDER);
			foreach ($identifiers as [, $class, $ids, $relations]) {
				$class = Relation::getMorphedModel($class) ?? $class;
				$relations = array_flip(self::valuesIn($relations));
				foreach (self::valuesIn(str_starts_with($ids, 'a:') ? $ids : "i:0;$ids") as $id) {
					$id = isset($held[$id]) ? $id : KeySpelling::guess($id);
					if (isset($held[$id])) {
						$this->found[$id][$class][] = $relations;
					}
				}
			}
		}
	}

	public static function mayFindModelsIn(string $text): bool
	{
		return str_contains($text, 'Identifier":');
	}

	/** How many identifiers name the model's row, or only that relation of it. */
	public function count(Model $model, ?string $relation = null): int
	{
		$count = 0;
		// A row can choose a subclass as it is restored.
		foreach ([$model::class, ...class_parents($model)] as $class) {
			$found = $this->found[(string) $model->getQueueableId()][$class] ?? [];
			$count += count($relation === null ? $found : array_column($found, $relation));
		}
		return $count;
	}

	/** @return list<string> the numbers and strings in a serialized list */
	private static function valuesIn(string $list): array
	{
		preg_match_all('/i:\d++;(?|i:(-?\d++)|s:\d++:"([^"]*+)");/', $list, $found);
		return $found[1];
	}
}
