<?php

// Examples of docs/laravel/requests.md. DocsTest compares the page with this file, and RequestRecipesTest runs it.

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes;

use App\Models\Wallet;
use Illuminate\Foundation\Configuration\Middleware;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;

function addWithdrawalsRoute(): void
{
	Route::post('/wallets/{wallet}/withdrawals', function (Request $request, Wallet $wallet) {
		$form = $request->validate(['key' => 'required|uuid', 'cents' => 'required|integer|min:1']);

		Fenced::once(['withdrawal', $wallet->id, $form['key']], function () use ($wallet, $form) {
			abort_if($wallet->cents < $form['cents'], 422, 'The balance is too low');
			$wallet->decrement('cents', $form['cents']);
		});

		return ['cents' => $wallet->cents];
	})->middleware(['auth', 'throttle:60,1', 'can:update,wallet', FencedRoute::using('wallet:{wallet}')]);
}

function showMiddlewareOrder(): void
{
	if (app()->isLocal()) {
		Route::get('/middleware-order', fn () => collect(Route::getRoutes())->map(
			fn ($route) => [$route->uri() => Route::gatherRouteMiddleware($route)],
		));
	}
}

function checkPasswordsFirst(Middleware $middleware): void
{
	$middleware->prependToPriorityList(
		before: \Illuminate\Routing\Middleware\SubstituteBindings::class,
		prepend: \Illuminate\Auth\Middleware\AuthenticateWithBasicAuth::class,
	);
}

/** @return array{cents: int} */
function withdrawOrAbort(Wallets $wallets, int $id, int $cents): array
{
	try {
		return ['cents' => $wallets->withdraw($id, $cents)];
	} catch (\RedisLock\NotAcquiredException) {
		abort(409, 'The wallet is busy. Please try again.');
	} catch (\RedisLock\FailureException $e) {
		report($e);
		abort(503);
	}
}

function spendCredit(): void
{
	Fenced::writes('user:' . auth()->id())->run(function () {
		$user = auth()->user()->fresh() ?? abort(401);
		abort_if($user->credits < 1, 422, 'You have no credits left');
		$user->decrement('credits');
	});
}
