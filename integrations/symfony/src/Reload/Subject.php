<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Closure;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\Scope;
use ReflectionFunction;
use Stringable;

/**
 * What the work under a lock is about: the lock's name, and the values in its message or in its callback's closure.
 *
 * @internal
 */
final class Subject
{
	/** The callback of run() is two closures deep, and may have its own closures and lists. */
	private const DEPTH = 6;

	/** @var list<mixed>|null */
	private ?array $values = null;

	private readonly ?Claim $claim;

	public function __construct(private readonly string $connection, private readonly object $message)
	{
		$this->claim = array_reverse(Scope::claimsOn($connection))[0] ?? null;
	}

	/** @param list<array<mixed>> $keys the parts of each key that identifies the entity */
	public function names(object $entity, array $keys): bool
	{
		$this->values ??= self::valuesIn(get_mangled_object_vars($this->message), self::DEPTH);
		$isNamed = fn (mixed $part): bool => $this->hasValue($part) || $this->hasWord($part);
		foreach ($keys as $key) {
			if (array_filter($key, $isNamed) === $key) {
				return true;
			}
		}
		return in_array($entity, $this->values, true);
	}

	/** @return Closure(): ?Claim the work's claim, until that work has ended. It does not keep the message alive */
	public function watchClaim(): Closure
	{
		$connection = $this->connection;
		$claim = $this->claim;
		return static fn (): ?Claim => in_array($claim, Scope::claimsOn($connection), true) ? $claim : null;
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

	private function hasWord(mixed $id): bool
	{
		$pattern = '/(?<![[:alnum:]])' . preg_quote(self::text($id), '/') . '(?![[:alnum:]])/i';
		return preg_match($pattern, $this->claim->name ?? '') !== 0;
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
