<?php

declare(strict_types=1);

use App\Http\DepositController;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\FencedRoute;

Route::get('/locked/{counter}', DepositController::class)
	->middleware(FencedRoute::using('counter:{counter}', wait: 40));
Route::get('/unlocked/{counter}', DepositController::class);
