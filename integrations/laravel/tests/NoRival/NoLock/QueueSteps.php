<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival\NoLock;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Support\Facades\Bus;
use RedisLock\Laravel\Tests\NoRival\Line;
use RedisLock\Laravel\Tests\NoRival\Order;

/** The steps that queue models, or load relations while the package may be watching a job's restoration. */
final class QueueSteps
{
	public const NAMES = [
		'queue a collection', 'queue nested relations', 'queue a filtered relation', 'queue a job in a job',
		'queue a deleted model', 'queue a closure', 'queue each line', 'queue a batch', 'queue a job that is released',
		'queue a job that fails', 'run a job without its middleware', 'unserialize a job', 'load each order lazily',
		'ask the resolver',
	];

	public const BLOCKS = ['job in a worker', 'job in a batch'];

	public function perform(string $name, Order $order, string $place, ?Closure $work = null): mixed
	{
		$lines = static fn () => Line::orderBy('id')->get();
		$filter = ['lines' => static fn ($query) => $query->where('id', '>', 1)];
		$inner = static fn () => new ScriptedJob(static fn (ScriptedJob $job) => $work($job->data), [], $order);
		$queue = static fn (mixed $job) => (bool) dispatch($job)
			->onConnection(crc32($place) % 3 === 0 ? 'sync' : 'database');
		return match ($name) {
			'queue a collection' => $queue(new ModelJob($lines()->load('order'), $order)),
			'queue nested relations' => $queue(new ModelJob(Order::with('lines.order')->find(1))),
			'queue a filtered relation' => $queue(new ModelJob(Order::with($filter)->find(1), [$order])),
			'queue a job in a job' => $queue(new ModelJob($order, new ModelJob($lines()))),
			'queue a deleted model' => $queue(new ModelJob(self::deletedLine())),
			'queue a closure' => $queue(static fn () => event('closure', [$order->toJson()])),
			'queue each line' => $lines()->nth(3)->map(static fn (Line $line) => $queue(new ModelJob($line, $order))),
			'queue a batch' => self::batch($lines()->nth(6)->map(static fn ($line) => new ModelJob($line))->all()),
			'queue a job that is released' => $queue(new ModelJob($order, end: 'release')),
			'queue a job that fails' => $queue(new ModelJob($order, end: 'fail')),
			'run a job without its middleware' => $lines()
				->map(static fn (Line $line) => Bus::dispatchNow(new ModelJob($line))),
			'unserialize a job' => unserialize(serialize(new ModelJob($order, $lines())))->more,
			'load each order lazily' => $lines()->map(static fn (Line $line) => $line->order->cents),
			'ask the resolver' => ModelJob::askResolver(),
			'job in a worker' => (bool) dispatch($inner()),
			'job in a batch' => self::batch([$inner(), new ModelJob($order)]),
		};
	}

	private static function deletedLine(): Line
	{
		return tap(Line::create(['id' => 99_999, 'order_id' => 2, 'sku' => 'gone']))->delete();
	}

	private static function batch(array $jobs): int
	{
		$report = static fn ($batch) => event('end of a batch', [$batch->pendingJobs, $batch->failedJobs]);
		return Bus::batch($jobs)->finally($report)->dispatch()->totalJobs;
	}
}
