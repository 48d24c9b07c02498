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

	private const KEY = '/i:\d++;(?|i:(-?\d++)|s:\d++:"([^"]*+)");/';

	/**
	 * All its keys come from the job's models, so that a text can neither fill the memory nor make hashes collide.
	 *
	 * @var array<string, array<array-key, array<string, int>>> by class, key and relation. "" stands for the row
	 */
	private array $counts = [];

	/**
	 * @param list<string> $texts
	 * @param array<array-key, array<Model>> $held the job's models, by their key
	 */
	public function __construct(array $texts, array $held)
	{
		foreach ($held as $id => $models) {
			foreach ($models as $model) {
				$zeros = array_fill_keys(['', ...$model->getQueueableRelations()], 0);
				foreach (self::classesOf($model) as $class) {
					$this->counts[$class][$id] = $zeros + ($this->counts[$class][$id] ?? []);
				}
			}
		}
		foreach ($texts as $text) {
			foreach (self::matches(self::IDENTIFIER, $text) as [, $class, $ids, $relations]) {
				$this->add(Relation::getMorphedModel($class) ?? $class, $ids, $relations);
			}
		}
	}

	public static function mayFindModelsIn(string $text): bool
	{
		return str_contains($text, 'Identifier":') && str_contains($text, '{s:5:"class";');
	}

	/** How many identifiers name the model's row, or that relation of it. */
	public function count(Model $model, string $relation = ''): int
	{
		$id = (string) $model->getQueueableId();
		$ofClass = fn (string $class): int => $this->counts[$class][$id][$relation] ?? 0;
		return array_sum(array_map($ofClass, self::classesOf($model)));
	}

	/** Counts one identifier, whose keys and relations are still serialized. */
	private function add(string $class, string $ids, string $relations): void
	{
		$isNamed = ['' => true];
		foreach (self::matches(self::KEY, str_starts_with($ids, 'a:') ? $ids : "i:0;$ids") as [, $id]) {
			$id = isset($this->counts[$class][$id]) ? $id : KeySpelling::guess($id);
			foreach (array_keys($this->counts[$class][$id] ?? []) as $name) {
				$isNamed[$name] ??= str_contains($relations, "\"$name\";");
				$this->counts[$class][$id][$name] += (int) $isNamed[$name];
			}
		}
	}

	/** @return iterable<list<string>> one match at a time, because a long text can have millions */
	private static function matches(string $pattern, string $text): iterable
	{
		$offset = 0;
		while (preg_match($pattern, $text, $match, PREG_OFFSET_CAPTURE, $offset) === 1) {
			$offset = $match[0][1] + strlen($match[0][0]);
			yield array_column($match, 0);
		}
	}

	/** @return array<string> the class in an identifier can be a parent, because a row can choose a subclass */
	private static function classesOf(Model $model): array
	{
		return [$model::class, ...class_parents($model)];
	}
}
