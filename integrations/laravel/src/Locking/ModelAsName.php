<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use Illuminate\Database\Eloquent\Model;
use InvalidArgumentException;
use ReflectionFunction;

/**
 * Refuses a lock name that contains a model. PHP turns a model into its JSON, so the name would change with the row,
 * and exclude nobody. Other JSON, such as that of a report's filters, is a good name, whatever it looks like.
 *
 * @internal
 */
final class ModelAsName
{
	/** From here to the middleware() method or the controller that has named the lock. */
	private const DEPTH = 9;

	/** Of an array, which can have any size. */
	private const MAX_MEMBERS = 50;

	public static function refusal(): InvalidArgumentException
	{
		return new InvalidArgumentException('The lock name contains a whole model, so it would change with that row. '
			. 'Use the key of the model, with braces around it, as in "order:{$this->order->id}"');
	}

	/** Looks for the model among the properties and the arguments of the calling code. */
	public static function refuse(string $name): void
	{
		$frames = debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT, self::DEPTH);
		$nearby = [...array_column($frames, 'object'), ...array_merge(...array_column($frames, 'args'))];
		if (self::isAmong($name, $nearby)) {
			throw self::refusal();
		}
	}

	/** Looks for the model among the variables of a callback. */
	public static function refuseCaptured(string $name, Closure $callback): void
	{
		if (self::isAmong($name, (new ReflectionFunction($callback))->getClosureUsedVariables())) {
			throw self::refusal();
		}
	}

	/** @param array<mixed> $values */
	private static function isAmong(string $name, array $values): bool
	{
		$nearby = iterator_to_array(self::within($values, depth: 3), preserve_keys: false);
		$texts = array_filter($nearby, static fn (mixed $one): bool => is_string($one) && $one !== $name);
		foreach ($nearby as $value) {
			$json = $value instanceof Model ? self::jsonIn($name, $value) : null;
			// A visitor can copy a model's JSON into a text.
			$explains = static fn (string $text): bool => str_contains($text, (string) $json)
				&& str_contains($name, $text);
			if ($json !== null && array_filter($texts, $explains) === []) {
				return true;
			}
		}
		return false;
	}

	/**
	 * @param array<mixed> $values
	 * @return iterable<Model|string>
	 */
	private static function within(array $values, int $depth): iterable
	{
		foreach ($values as $value) {
			if ($value instanceof Model || is_string($value)) {
				yield $value;
			}
			$inner = $value instanceof Model ? $value->getRelations() + $value->getRawOriginal() : $value;
			if ($depth > 0 && !is_scalar($inner) && !$inner instanceof Closure) {
				$members = is_array($inner) ? array_slice($inner, 0, self::MAX_MEMBERS) : (array) $inner;
				yield from self::within($members, $depth - 1);
			}
		}
	}

	/** @return string|null the model's JSON, if the name contains it */
	private static function jsonIn(string $name, Model $model): ?string
	{
		// Serialize only a model whose key is in the name, because its accessors may send queries.
		$key = array_intersect_key($model->getAttributes(), array_flip((array) $model->getKeyName()));
		$mayBe = $key === [] || str_contains($name, trim((string) json_encode($key), '{}'))
			|| array_intersect(array_keys($key), $model->getHidden()) !== [];
		$json = $mayBe ? rescue($model->toJson(...), '', report: false) : '';
		return str_starts_with($json, '{"') && str_contains($name, $json) ? $json : null;
	}
}
