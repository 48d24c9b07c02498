<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

use Illuminate\Support\Facades\DB;
use PDO;

/** The programs' tables, on the default connection. */
final class Tables
{
	public static function create(): void
	{
		$schema = DB::getSchemaBuilder();
		$schema->create('orders', static fn ($table) => [
			$table->id(),
			$table->integer('cents'),
			$table->text('state'),
			$table->json('tags'),
			$table->decimal('rate')->default(1),
			$table->boolean('is_open')->default(true),
			$table->dateTime('due_at')->default('2026-01-01 00:00:00'),
		]);
		$schema->create('lines', static fn ($table) => [
			$table->id(),
			$table->integer('order_id'),
			$table->text('sku'),
		]);
		$schema->create('payments', static fn ($table) => [
			$table->id(),
			$table->integer('order_id')->index(),
			$table->string('reference'),
		]);
	}

	/** @param int $lines how many lines the first order has */
	public static function reset(int $lines = 2): void
	{
		DB::transaction(static function () use ($lines): void {
			array_map(static fn ($table) => DB::table($table)->delete(), ['orders', 'lines', 'payments', 'jobs']);
			$order = static fn (int $id): array => ['id' => $id, 'cents' => 0, 'state' => 'new', 'tags' => '[]'];
			DB::table('orders')->insert(array_map($order, [1, 2]));
			$line = static fn (int $id): array => ['id' => $id, 'order_id' => 1, 'sku' => 'book'];
			DB::table('lines')->insert(array_map($line, range(1, $lines)));
		});
	}

	/**
	 * @param PDO $pdo another session, which only sees what is committed
	 * @return array<string, list<list<mixed>>>
	 */
	public static function dump(PDO $pdo): array
	{
		$rows = static fn (string $sql): array => $pdo->query($sql)->fetchAll(PDO::FETCH_NUM);
		return [
			'orders' => $rows('SELECT * FROM orders ORDER BY id'),
			'lines' => $rows('SELECT l.* FROM ' . DB::getQueryGrammar()->wrap('lines') . ' l ORDER BY id'),
			'payments' => $rows('SELECT order_id, reference FROM payments ORDER BY order_id, reference'),
			'queued jobs' => $rows('SELECT attempts FROM jobs'),
		];
	}
}
