<?php

// The routes of docs/recipes/web-requests.md and docs/laravel/requests.md. Tests compare the pages with this file,
// and ShopRecipesTest runs it.

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes\Shop;

use App\Models\Wallet;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Mail;
use Illuminate\Support\Facades\Route;
use Illuminate\Validation\ValidationException;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;

Route::put('/products/{product}', function (Request $request, Product $product) {
	$form = $request->validate([
		'name' => 'required|string|max:255',
		'stock' => 'required|integer|min:0',
		'shown_stock' => 'required|integer',
		'form_id' => 'required|uuid',
	]);
	$changeStock = function () use ($product, $form) {
		$unchanged = Product::whereKey($product->id)->where('stock', $form['shown_stock']);
		if ($unchanged->update(['stock' => $form['stock']]) === 0) {
			throw ValidationException::withMessages(['stock' => 'The stock has changed. Please check it again.']);
		}
	};
	DB::transaction(function () use ($product, $form, $changeStock) {
		if ((int) $form['stock'] !== (int) $form['shown_stock']) {
			Fenced::once(['stock', $product->id, (string) $form['stock'], $form['form_id']], $changeStock);
		}
		$product->forceFill(['name' => $form['name']])->save();
	});
	return back();
})
	->middleware(['auth', 'throttle:60,1', FencedRoute::using('product:{product}')])
	->can('update', 'product');

Route::post('/rooms/{room}/bookings', function (Request $request, Room $room) {
	$stay = $request->validate([
		'arrival' => 'required|date_format:Y-m-d',
		'departure' => 'required|date_format:Y-m-d|after:arrival',
	]);
	$overlaps = Booking::where('room_id', $room->id)
		->where('arrival', '<', $stay['departure'])->where('departure', '>', $stay['arrival']);
	if ($overlaps->exists()) {
		throw ValidationException::withMessages(['arrival' => 'The room is taken.']);
	}
	return DB::transaction(function () use ($request, $room, $stay) {
		$booking = Booking::forceCreate(['room_id' => $room->id, 'user_id' => $request->user()->id, ...$stay]);
		$mail = (new BookingConfirmed($booking))->onConnection('database')->beforeCommit();
		Mail::to($request->user())->queue($mail);
		return $booking;
	});
})->middleware(['auth', 'throttle:60,1', FencedRoute::using('room:{room}')]);

Route::post('/wallets/{wallet}/withdraw', function (Wallet $wallet) {
	abort_if($wallet->cents < 100, 422, 'The balance is too low');
	$wallet->cents -= 100;
	$wallet->save();
})->middleware(['auth', 'throttle:60,1', 'can:update,wallet', FencedRoute::using('wallet:{wallet}')]);
