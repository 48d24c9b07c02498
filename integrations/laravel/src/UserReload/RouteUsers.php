<?php

declare(strict_types=1);

namespace RedisLock\Laravel\UserReload;

use Closure;
use Illuminate\Auth\AuthManager;
use Illuminate\Auth\AuthServiceProvider;
use Illuminate\Contracts\Auth\Guard;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Http\Request;
use LogicException;
use RedisLock\Laravel\Reload\Merge;
use RedisLock\Laravel\Support\Mock;
use ReflectionFunction;
use ReflectionProperty;
use Symfony\Component\HttpKernel\Exception\ConflictHttpException;
use Throwable;

/**
 * Finds the users that a request has resolved before its lock, and has them reloaded.
 *
 * A guard remembers its first answer, and later middleware may still choose the database. If we resolved a user before
 * that middleware, its check would accept another tenant's token.
 *
 * @internal
 */
final class RouteUsers
{
	/** @var list<mixed> */
	private array $reloaded = [];

	/** @var list<Closure> the application's own user resolvers, until the controller starts */
	private array $resolvers = [];

	/** @var list<Closure(): void> */
	private array $unwrappers = [];

	/** Why a reload has failed. Middleware that asked for the user may have swallowed this. */
	private ?Throwable $failure = null;

	/** @var array<int, array<mixed>> by object ID: the row of a test's user when its request began to wait */
	private array $rows = [];

	private readonly EarlyRelations $relations;

	/**
	 * @param Closure(Request): bool $followsOwnMiddleware whether middleware of the application runs before the lock
	 * @param string $label names the route
	 */
	public function __construct(
		private readonly Request $request,
		private readonly BeforeLock $before,
		private readonly Closure $followsOwnMiddleware,
		private readonly string $label,
	) {
		$this->relations = new EarlyRelations($label, $before);
	}

	/** Returns the user for a lock name. If nobody had resolved that user yet, its guard forgets it again. */
	public function peek(): mixed
	{
		$before = self::guardsWithUser();
		// A resolver cannot be made to forget, so only accept a user that it has captured before our call.
		$allowed = [null, ...$this->possibleUsers()];
		$user = $this->request->user();
		foreach (array_diff_key(self::guardsWithUser(), $before) as $guard) {
			if (method_exists($guard, 'forgetUser')) {
				$allowed[] = $guard->user();
				$guard->forgetUser();
			}
		}
		return in_array($user, $allowed, true) ? $user : throw new LogicException('{@user} needs a user that is '
			. 'resolved before the lock. Add "auth" to the route, or call Auth::setUser() in your own middleware');
	}

	/** Call this before the look-up, because its binders and scopes load their relations again under the lock. */
	public function beforeWait(): void
	{
		foreach ($this->possibleUsers() as $user) {
			$this->relations->check($user);
			// A test's user can be older than its row without any switch during the request.
			$isFromTest = $user instanceof Model && $this->before->isFromTest($user) && Merge::hasId($user);
			if ($isFromTest && ($this->followsOwnMiddleware)($this->request)) {
				$this->rows[spl_object_id($user)] = $user->withoutRelations()->fresh()?->getRawOriginal() ?? [];
			}
		}
	}

	/** Call this once the locks are held. */
	public function reload(): void
	{
		foreach (self::guardsWithUser() as $name => $guard) {
			$this->reloadOnce($guard->user(), (string) $name);
		}
		$this->wrapResolver($this->request->getUserResolver(...), $this->request->setUserResolver(...));
		$auth = app('auth');
		if ($auth instanceof AuthManager && !Mock::is($auth)) {
			$this->wrapResolver($auth->userResolver(...), $auth->resolveUsersUsing(...));
		}
	}

	/** Reloads the users for which no middleware has asked, so that a 401 comes before the controller starts. */
	public function beforeController(): void
	{
		if ($this->failure !== null) {
			throw $this->failure;
		}
		foreach ($this->resolvers as $resolver) {
			// Ignore a resolver that throws for a guest, because the controller may never call it.
			$this->reloadResolved(rescue(static fn (): mixed => $resolver(null), null, false));
		}
		$this->unwrapResolvers();
	}

	public function unwrapResolvers(): void
	{
		foreach ($this->unwrappers as $unwrap) {
			$unwrap();
		}
		$this->unwrappers = [];
		$this->resolvers = [];
	}

	public function isReloaded(mixed $user): bool
	{
		return in_array($user, $this->reloaded, true);
	}

	/** Reloads a resolver's user when somebody asks for it, because a resolver cannot tell whether it has one yet. */
	private function wrapResolver(Closure $get, Closure $set): void
	{
		$resolver = $get();
		$owner = (new ReflectionFunction($resolver))->getClosureScopeClass()?->name;
		// Skip Laravel's own resolvers, which only ask the guards.
		if (in_array($owner, [AuthManager::class, AuthServiceProvider::class], true)) {
			return;
		}
		$wrapper = fn (mixed ...$arguments): mixed => tap($resolver(...$arguments), $this->reloadResolved(...));
		$set($wrapper);
		$this->resolvers[] = $resolver;
		$this->unwrappers[] = static function () use ($get, $set, $resolver, $wrapper): void {
			if ($get() === $wrapper) {
				$set($resolver);
			}
		};
	}

	private function reloadResolved(mixed $user): void
	{
		// Skip a guard's user, which has either been reloaded or was only read under the lock.
		if (!in_array($user, self::usersOfGuards(), true)) {
			$this->reloadOnce($user, null);
		}
	}

	private function reloadOnce(mixed $user, ?string $guard): void
	{
		if (!$this->isReloaded($user)) {
			// Record it first, because the model's scopes and listeners may ask for the user.
			$this->reloaded[] = $user;
			try {
				$this->relations->check($user);
				$this->relations->confirm();
				$switch = $user instanceof Model
					? new TeamSwitch($user, $this->rows[spl_object_id($user)] ?? $user->getRawOriginal())
					: null;
				$isStored = $user instanceof Model && Merge::hasId($user);
				$closures = $isStored ? $this->relations->closuresOf($user) : [];
				$replaced = $isStored ? new ReplacedModels($user, $this->before, $this->label) : null;
				AuthenticatedUser::reload($user, $guard);
				if ($switch?->hasHappened() && ($this->followsOwnMiddleware)($this->request)) {
					throw new ConflictHttpException('The user has changed. Try again.');
				}
				if ($closures !== []) {
					$user->load($closures);
				}
				$replaced?->carryOver();
			} catch (Throwable $problem) {
				$this->failure = $problem;
				throw $problem;
			}
		}
	}

	/** @return list<mixed> the guards' users and all that the request's resolver has captured, without resolving any */
	private function possibleUsers(): array
	{
		$users = array_values(self::usersOfGuards());
		// Copy each value, because the resolver may later fill a variable that it has captured by reference.
		foreach ((new ReflectionFunction($this->request->getUserResolver()))->getClosureUsedVariables() as $captured) {
			$users[] = $captured;
		}
		return $users;
	}

	/** @return array<mixed> */
	public static function usersOfGuards(): array
	{
		return array_map(static fn (Guard $guard): mixed => $guard->user(), self::guardsWithUser());
	}

	/** @return array<Guard> by their names */
	private static function guardsWithUser(): array
	{
		// Read the property, because guard() would create the other guards, which may need a tenant or missing keys.
		$auth = app('auth');
		$guards = $auth instanceof AuthManager ? (new ReflectionProperty($auth, 'guards'))->getValue($auth) : [];
		return array_filter($guards, static fn (mixed $guard): bool => $guard instanceof Guard && $guard->hasUser());
	}
}
