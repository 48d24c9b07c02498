<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Routing;

use Illuminate\Auth\Middleware\AuthenticateWithBasicAuth;
use Illuminate\Contracts\Auth\Middleware\AuthenticatesRequests;
use Illuminate\Routing\Middleware\SubstituteBindings;
use Illuminate\Session\Middleware\StartSession;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Tests\Routing\Tenants\LateTenant;
use RedisLock\Laravel\Tests\Routing\Tenants\Tenant;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;

/**
 * Follows "Moving middleware before the lock" in docs/laravel/requests.md for each place of a tenant's middleware.
 * The central database and the tenant's each have a user 1, and the advice must never change who is logged in.
 */
final class TenantPlacesTest extends ApplicationTestCase
{
	private const ROUTE = ['route' => ['web', 'auth']];

	private const LISTED = ['route' => ['web', 'auth', 'tenant']];

	private const PRIORITY = ['priorities' => [Tenant::class]];

	/** The place, how the manual's route shows it, and the user without and with a priority. */
	public static function earlyPlaces(): iterable
	{
		$calls = static fn (string $method, ...$arguments): array => ['calls' => [$method => $arguments]];
		yield 'global' => [$calls('append', Tenant::class) + self::ROUTE, 'absent', 'tenant', 'tenant'];
		yield 'prepended' => [$calls('web', prepend: Tenant::class) + self::ROUTE, 'above', 'tenant', 'central'];
		yield 'before the group' => [['route' => ['tenant', 'web', 'auth']], 'above', 'tenant', 'central'];
		yield 'between auth and the group' => [['route' => ['auth', 'tenant', 'web']], 'above', 'central', 'central'];
		yield 'in the list, before auth' => [
			$calls('prependToPriorityList', AuthenticatesRequests::class, Tenant::class) + self::LISTED,
			'above',
			'tenant',
			'central',
		];
		yield 'first in the list, by a package' => [
			['package' => ['prependToMiddlewarePriority' => [Tenant::class]]] + self::LISTED,
			'above',
			'tenant',
			'central',
		];
		yield 'prepended by a package' => [
			['package' => ['prependMiddlewareToGroup' => ['web', Tenant::class]]] + self::ROUTE,
			'above',
			'tenant',
			'central',
		];
	}

	#[DataProvider('earlyPlaces')]
	public function testEarlyMiddlewareNeedsNoPriority(array $place, string $shown, string $user, string $moved): void
	{
		$seen = $this->visit($place);
		$this->assertSame([$shown, $user, $user], [$seen['shown']['locked'], $seen['plain'], $seen['locked']]);
		$this->assertSame($moved, $this->visit($place + self::PRIORITY)['plain'], 'with a priority');
	}

	public static function latePlaces(): iterable
	{
		yield 'appended' => [['calls' => ['web' => ['append' => Tenant::class]]] + self::ROUTE];
		yield 'between the group and auth' => [['route' => ['web', 'tenant', 'auth']]];
		yield 'after auth' => [self::LISTED];
		yield 'appended by a package' => [
			['package' => ['pushMiddlewareToGroup' => ['web', Tenant::class]]] + self::ROUTE,
		];
	}

	#[DataProvider('latePlaces')]
	public function testAPriorityMovesLateMiddlewareAndKeepsTheUser(array $place): void
	{
		$seen = $this->visit($place);
		$this->assertSame(['below', 'central'], [$seen['shown']['locked'], $seen['plain']]);
		$this->assertStringContainsString('on every route that has it', $seen['locked']);

		$seen = $this->visit($place + self::PRIORITY);
		$this->assertSame(['above', 'central', 'central'], [$seen['shown']['locked'], $seen['plain'], $seen['locked']]);
	}

	public function testALateEntryOfThePriorityListMustMove(): void
	{
		$list = [StartSession::class, AuthenticatesRequests::class];
		$late = ['calls' => ['priority' => [[...$list, SubstituteBindings::class, Tenant::class]]]] + self::LISTED;
		$seen = $this->visit($late + self::PRIORITY);
		$this->assertSame(['below', 'central'], [$seen['shown']['locked'], $seen['plain']]);
		$this->assertStringContainsString('move its entry', $seen['locked']);

		$late['calls']['priority'] = [[...$list, Tenant::class, SubstituteBindings::class]];
		$seen = $this->visit($late);
		$this->assertSame(['above', 'central', 'central'], [$seen['shown']['locked'], $seen['plain'], $seen['locked']]);
	}

	public function testMiddlewareWithTwoPlacesNeedsASubclass(): void
	{
		$place = self::LISTED + ['other' => ['tenant', 'web', 'auth']];
		$seen = $this->visit($place);
		$this->assertSame([['locked' => 'below', 'other' => 'above'], 'tenant'], [$seen['shown'], $seen['other']]);
		$this->assertSame('central', $this->visit($place + self::PRIORITY)['other'], 'with a priority');

		$place['route'] = ['web', 'auth', LateTenant::class];
		$seen = $this->visit($place + ['priorities' => [LateTenant::class]]);
		$this->assertSame(['central', 'central', 'tenant'], [$seen['plain'], $seen['locked'], $seen['other']]);
	}

	public function testACheckThatNeedsTheTenantGetsItsPrioritySecond(): void
	{
		$place = ['route' => ['web', 'tenant', 'auth.basic'], 'password' => 'central'];
		$this->assertSame('Invalid credentials.', $this->visit($place)['plain']);
		$seen = $this->visit($place + ['priorities' => [AuthenticateWithBasicAuth::class]]);
		$this->assertSame('central', $seen['plain'], 'only the check has a priority');

		$place['priorities'] = [Tenant::class, AuthenticateWithBasicAuth::class];
		$this->assertSame('Invalid credentials.', $this->visit($place)['locked']);
		$this->assertSame('tenant', $this->visit(['password' => 'tenant'] + $place)['locked']);
	}

	/** Adds where the manual's route shows the tenant's middleware, compared with the bindings. */
	private function visit(array $place): array
	{
		$process = $this->phpProcess(__DIR__ . '/Tenants/application.php', json_encode($place));
		$this->assertSame(0, $process->wait(), $process->output());
		$seen = json_decode($process->output(), true, flags: JSON_THROW_ON_ERROR);
		foreach (['locked', 'other'] as $path) {
			$middleware = implode(' ', $seen['order'][$path]);
			$this->assertStringContainsString(SubstituteBindings::class, $middleware);
			$seen['shown'][$path] = match (true) {
				!str_contains($middleware, Tenant::class) => 'absent',
				strpos($middleware, Tenant::class) < strpos($middleware, SubstituteBindings::class) => 'above',
				default => 'below',
			};
		}
		return $seen;
	}
}
