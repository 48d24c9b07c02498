<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Recipes;

use App\Models\Wallet;
use Illuminate\Support\Facades\DB;

/** The examples of docs/recipes/database-only.md. The group "docs" compares the page with this file. */
final class DatabaseOnly
{
	public static function subscribe(string $email): void
	{
		DB::table('subscribers')->upsert(['email' => $email], uniqueBy: 'email');
	}

	public static function pay(int $id): bool
	{
		$isPaid = Wallet::whereKey($id)->where('cents', '>=', 100)->decrement('cents', 100) === 1;
		return $isPaid;
	}

	public static function edit(int $id, string $body, int $seen): bool
	{
		$isSaved = DB::table('articles')->where(['id' => $id, 'version' => $seen])
			->update(['body' => $body, 'version' => $seen + 1]) === 1;
		return $isSaved;
	}

	public static function addInterest(int $id): void
	{
		DB::transaction(function () use ($id) {
			$wallet = Wallet::lockForUpdate()->findOrFail($id);
			$wallet->cents += intdiv($wallet->cents, 100);
			$wallet->save();
		});
	}
}
