<?php

declare(strict_types=1);

use App\Models\Tenant;
use App\Seats;
use Illuminate\Support\Facades\Route;
use RedisLock\NotAcquiredException;

Route::post('/seats/{booking}', static function (int $booking): void {
	try {
		Seats::book(1, Tenant::current()->getKey(), $booking);
	} catch (NotAcquiredException) {
		abort(409);
	}
});
