<?php

declare(strict_types=1);

use App\Http\DepositController;
use App\Models\Counter;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;

Route::get('/locked/{counter}', DepositController::class)
	->middleware(FencedRoute::using('counter:{counter}', wait: 40));
Route::get('/unlocked/{counter}', DepositController::class);

// Laravel includes this file from one of its classes, and PHP reports these closures as members of that class.
Route::get('/closure/{counter}', function (Counter $counter) {
	return (new DepositController())($counter);
})->middleware(FencedRoute::using('counter:{counter}'));
Route::get('/run/{id}', function (int $id) {
	return Fenced::writes("counter:$id")->run(fn () => (new DepositController())(Counter::find($id)));
});
