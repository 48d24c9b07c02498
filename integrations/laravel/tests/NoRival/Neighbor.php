<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

use Closure;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Redis;
use Throwable;

/**
 * A worker in another process, which pays for order 2 again and again under that order's lock. It only makes a step
 * when the test tells it to, so that a seed fixes how its statements and the program's are interleaved.
 */
final class Neighbor
{
	private bool $mustFinish = false;

	private function __construct(private readonly string $channel)
	{
	}

	/** The two processes take turns, so one that waited for the other's row lock would wait forever. */
	public static function neverWait(): void
	{
		DB::statement(match (DB::getDriverName()) {
			'pgsql' => "SET lock_timeout = '1s'",
			'mysql' => 'SET innodb_lock_wait_timeout = 1',
			'sqlite' => 'PRAGMA busy_timeout = 1000',
		});
	}

	/** Waits for the name of a cache store, and works with its locks until it is told to finish. */
	public static function serve(string $channel): never
	{
		while (true) {
			$worker = new self($channel);
			$locks = Locks::from($worker->listen());
			$locks->install();
			self::neverWait();
			$worker->pause();
			for ($outcomes = []; !$worker->mustFinish; $worker->pause()) {
				$outcomes[] = $worker->checkOut($locks, 'payment ' . count($outcomes));
			}
			$worker->say($outcomes);
		}
	}

	private function checkOut(Locks $locks, string $reference): string
	{
		// SQLite has only one writer, so the worker must not pause in a transaction there.
		$around = DB::getDriverName() === 'sqlite' ? static fn (Closure $work) => $work() : DB::transaction(...);
		$pay = function () use ($reference): void {
			$payment = ['order_id' => 2, 'reference' => $reference];
			$isPaid = DB::table('payments')->where($payment)->exists();
			$this->pause();
			DB::table('payments')->insert($isPaid ? [] : $payment);
			Order::find(2)->increment('cents');
		};
		try {
			$around(fn () => [Order::find(2), dispatch_sync($locks->job('order:2', $pay)), $this->pause()]);
			return 'paid';
		} catch (Throwable $problem) {
			return $problem->getMessage();
		}
	}

	private function pause(): void
	{
		if (!$this->mustFinish) {
			$this->say('paused');
			$this->mustFinish = $this->listen() === 'finish';
		}
	}

	private function listen(): string
	{
		return Redis::connection('test')->blpop(["$this->channel:neighbor"], 50)[1] ?? exit(1);
	}

	private function say(mixed $what): void
	{
		Redis::connection('test')->rpush("$this->channel:said", json_encode([$what]));
	}
}
