<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use Illuminate\Database\Eloquent\Model;
use InvalidArgumentException;
use ReflectionFunction;

/**
 * Refuses a lock name that contains a model. PHP turns a model into its JSON, so the name would change with the row,
 * and exclude nobody. Other JSON, such as that of a report's filters, is a good name.
 *
 * @internal
 */
final class ModelAsName
{
	/** What "$this->order->id" leaves without its braces, and the timestamps that only a model has in this form. */
	private const SIGNS = '/\{".*(?:\}\]?->\w+(?!.*["}])|"created_at":"[\d-]+T[\d:]+\.\d{6}Z")/s';

	/** From here to the middleware() method or the controller that has named the lock. */
	private const DEPTH = 7;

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
		if (preg_match(self::SIGNS, $name) === 1 || self::isAmong($name, $nearby, depth: 3)) {
			throw self::refusal();
		}
	}

	/** Looks for the model among the variables of a callback. */
	public static function refuseCaptured(string $name, Closure $callback): void
	{
		if (self::isAmong($name, (new ReflectionFunction($callback))->getClosureUsedVariables(), depth: 3)) {
			throw self::refusal();
		}
	}

	/** @param array<mixed> $values */
	private static function isAmong(string $name, array $values, int $depth): bool
	{
		foreach ($values as $value) {
			if ($value instanceof Model && self::isIn($name, $value)) {
				return true;
			}
			$inner = $value instanceof Model ? $value->getRelations() : $value;
			if ($depth > 0 && !is_scalar($inner) && !$inner instanceof Closure) {
				$members = is_array($inner) ? array_slice($inner, 0, self::MAX_MEMBERS) : (array) $inner;
				if (self::isAmong($name, $members, $depth - 1)) {
					return true;
				}
			}
		}
		return false;
	}

	private static function isIn(string $name, Model $model): bool
	{
		// Serialize only a model whose key is in the name, because its accessors may send queries.
		$key = array_intersect_key($model->getAttributes(), array_flip((array) $model->getKeyName()));
		$mayBe = $key === [] || str_contains($name, trim((string) json_encode($key), '{}'))
			|| array_intersect(array_keys($key), $model->getHidden()) !== [];
		$json = $mayBe ? rescue($model->toJson(...), '', report: false) : '';
		return str_starts_with($json, '{"') && str_contains($name, $json);
	}
}
