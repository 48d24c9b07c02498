<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Routing;

use Illuminate\Contracts\Http\Kernel;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Http\Request;
use Illuminate\Support\Str;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Reload\Merge;
use RedisLock\Laravel\Reload\RowKey;
use Symfony\Component\HttpKernel\Exception\ConflictHttpException;

/**
 * Refuses a request whose user has moved to another team or tenant since the application's middleware saw that user.
 * The middleware may have checked the rights in the old team, and the controller would work on the new one.
 *
 * @internal
 */
final class TeamSwitch
{
	/** A column that points to another row, unlike a balance or a counter, whose changes are the lock's purpose. */
	private const REFERENCE = '/(?i:_(id|uuid|ulid|slug))$|[a-z]Id$|(?i:team|tenant|workspace|organi[sz]ation|company)$/';

	/** The framework's own middleware checks no team. */
	private const FRAMEWORK = ['Illuminate\\', 'Laravel\\Sanctum\\', 'Laravel\\Passport\\'];

	/** @var array<array-key, string> the references that the middleware has seen, by column */
	private readonly array $references;

	/** @param array<mixed> $row the user's, as the middleware has seen it */
	public function __construct(private readonly Model $user, array $row)
	{
		$foreignKeys = [];
		foreach (array_keys($user->getRelations()) as $name) {
			$foreignKeys += Merge::foreignKeys(Merge::relation($user, (string) $name));
		}
		$isReference = static fn (int|string $column): bool => isset($foreignKeys[$column])
			|| preg_match(self::REFERENCE, (string) $column) === 1;
		$this->references = array_map(self::text(...), array_filter($row, $isReference, ARRAY_FILTER_USE_KEY));
	}

	public static function followsOwnMiddleware(Request $request): bool
	{
		$kernel = app(Kernel::class);
		$global = method_exists($kernel, 'getGlobalMiddleware') ? $kernel->getGlobalMiddleware() : [null];
		foreach ([...$global, ...app('router')->gatherRouteMiddleware($request->route())] as $one) {
			if (!is_string($one) || !Str::startsWith($one, self::FRAMEWORK)) {
				return !is_string($one) || Str::before($one, ':') !== FencedRoute::class;
			}
		}
		return false;
	}

	/** Call this after the user's reload. */
	public function refuse(Request $request): void
	{
		$current = array_map(self::text(...), array_intersect_key($this->user->getRawOriginal(), $this->references));
		if (array_diff_assoc($current, $this->references) !== [] && self::followsOwnMiddleware($request)) {
			throw new ConflictHttpException('The user has changed. Try again.');
		}
	}

	private static function text(mixed $value): string
	{
		return RowKey::text(is_bool($value) ? (int) $value : $value);
	}
}
