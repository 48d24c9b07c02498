<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

use App\Jobs\ScriptedJob;
use App\Jobs\UniqueScriptedJob;
use Closure;
use DomainException;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Http;
use Illuminate\Support\Facades\Route;
use Illuminate\Support\Str;
use PDOException;
use RuntimeException;
use Throwable;

/** Performs the steps of one run of a program, and notes everything that the program sees or causes. */
final class Steps
{
	public const MISHAP = 'The warehouse is busy';

	private const USING_REDIS = ['take a cache lock', 'dispatch a unique job'];

	/** @var list<list<string>> each step, with its result and the order's attributes */
	public array $results = [];

	/** @var list<string> what the payment provider has charged, which no rollback undoes */
	public array $charges = [];

	/** @var list<string> the dispatched jobs that have run */
	public array $followUps = [];

	/** @var list<string> the same for unique jobs */
	public array $uniqueFollowUps = [];

	public int $pauses = 0;

	/** @var (Closure(Closure): mixed)|null performs the next single step that does not use Redis itself */
	public ?Closure $aroundNextStep = null;

	/** @var array<string, Closure> what performs each further step, given its name, order, place and inner work */
	public array $performers = [];

	/** What the observer of Order does at the next update. */
	private ?Closure $onUpdated = null;

	private bool $hasThrown = false;

	/** Keeps this run's IDs and cache keys apart from those of the others. */
	private readonly string $run;

	/** @param Closure(int): mixed $pause called between any two steps, with the number of earlier pauses */
	public function __construct(public readonly Locks $locks, private readonly Closure $pause)
	{
		$this->run = Str::random();
	}

	/**
	 * Starts the program in its own way.
	 *
	 * @param Closure(string): mixed $post sends a request to that path
	 */
	public function enter(Program $program, Closure $post): mixed
	{
		$work = fn (Order $order) => $this->perform($program->steps, $order);
		$run = fn (Order $order) => $this->locks->run('order:1', static fn () => $work($order));
		$job = fn () => $this->locks
			->job('order:1', static fn (ScriptedJob $job) => $work($job->data), Order::with('lines')->find(1));
		if ($program->entry === 'route') {
			Route::post('/orders/{order}', static fn (Order $order) => tap($order, $work))
				->middleware(['api', $this->locks->routeMiddleware()]);
		}
		return match ($program->entry) {
			'queued job' => (bool) dispatch($job()),
			'synchronous job' => (bool) dispatch_sync($job()),
			'synchronous job in a transaction' => DB::transaction(static fn () => (bool) dispatch_sync($job())),
			'dispatchNow' => Bus::dispatchNow($job()),
			'run()', 'command' => $run(Order::find(1)),
			'observer with run()' => $this->observe(Order::find(1), $run),
			'route' => $post('/orders/1'),
		};
	}

	/** @param string $path the place of these steps in the program */
	public function perform(array $steps, Order $order, string $path = ''): void
	{
		foreach ($steps as $index => [$name, $inner]) {
			$this->pause();
			$place = "$path/$index";
			$result = $inner === []
				? $this->single($name, $order, $place)
				: $this->block($name, $inner, $order, $place);
			$this->results[] = ["$place $name", json_encode($result), $order->toJson()];
		}
		$this->pause();
	}

	/** Updates the order, and lets its observer do the work. */
	public function observe(Order $order, Closure $work): bool
	{
		$this->onUpdated = $work;
		return $order->update(['state' => "{$order->state}+"]);
	}

	public function updated(Order $order): void
	{
		[$work, $this->onUpdated] = [$this->onUpdated, null];
		$work?->__invoke($order);
	}

	private function pause(): void
	{
		($this->pause)($this->pauses++);
	}

	private function single(string $name, Order $order, string $place): mixed
	{
		$around = $this->aroundNextStep;
		if ($around === null || in_array($name, self::USING_REDIS, true)) {
			return $this->plain($name, $order, $place);
		}
		$this->aroundNextStep = null;
		return $around(fn () => $this->plain($name, $order, $place));
	}

	private function plain(string $name, Order $order, string $place): mixed
	{
		$payments = DB::table('payments');
		$followUp = fn () => new ScriptedJob(fn () => $this->followUps[] = $place, []);
		$unique = fn () => new UniqueScriptedJob(fn () => $this->uniqueFollowUps[] = $place, [], $this->run . $place);
		return match ($name) {
			'read' => Order::find(1),
			'read own payments' => $payments->where('order_id', 1)->count(),
			'read all payments' => $payments->count(),
			'read a report' => Order::leftJoin('lines', 'order_id', 'orders.id')->where('orders.id', 1)
				->groupBy('state')->selectRaw('state, COUNT(sku) AS n')->get(),
			'read a relation' => $order->lines->count(),
			'refresh' => $order->refresh(),
			'save' => $order->update(['cents' => $order->cents + 1]),
			'save JSON' => $order->update(['tags' => [...$order->tags, $place]]),
			'save a fresh copy' => tap($order->fresh(), static fn ($copy) => $copy->cents += 10)->save(),
			'increment' => $order->increment('cents', 100),
			'update by query' => Order::whereKey(1)->update(['cents' => DB::raw('cents + 1000')]),
			'add a line' => Line::firstOrCreate(['id' => crc32($place) % 90000], ['order_id' => 1, 'sku' => $place]),
			'change the lines' => $order->lines->map(static fn ($line) => $line->update(['sku' => "$line->sku+"])),
			'delete a line' => $order->lines()->first()?->delete(),
			'lock the row' => DB::transaction(static fn () => Order::lockForUpdate()->find(1)->decrement('cents', 7)),
			'lock the row for reading' => Order::sharedLock()->find(1),
			'save other types' => $order->update(['rate' => $order->rate + 0.1, 'is_open' => !$order->is_open]),
			'save quietly' => $order->updateQuietly(['due_at' => $order->due_at->addDay()]),
			'update by SQL' => DB::update('UPDATE orders SET cents = cents + 10000, tags = ? WHERE id = 1', ['["a"]']),
			'upsert' => Line::upsert([['id' => 1, 'order_id' => 1, 'sku' => $place]], 'id', ['sku']),
			'insert a duplicate' => Line::createOrFirst(['id' => 2], ['order_id' => 1, 'sku' => $place]),
			'walk a cursor' => $order->lines()->cursor()->map(static fn ($line) => $line->delete())->all(),
			'call an API' => Http::post('https://warehouse.invalid/reservations')->status(),
			'take a cache lock' => Cache::lock('report', 600)->get(static fn () => Order::find(1)->cents),
			'change without saving' => $order->cents += 3,
			'load a count' => $order->loadCount('lines'),
			'read in chunks' => Line::lazyById(1)->pluck('sku')->all(),
			'dispatch a chain' => (bool) Bus::chain([$followUp(), $followUp()])->dispatch(),
			'write on another database' => DB::connection('ledger')->table('counters')->where('id', 1)->increment('n'),
			'reconnect' => (bool) DB::reconnect(),
			'pay' => $this->pay($place),
			'cache' => Cache::store('database')->remember($this->run, 600, static fn () => Order::find(1)->cents),
			'dispatch' => (bool) dispatch($followUp()),
			'dispatch after commit' => (bool) dispatch($followUp())->afterCommit(),
			'dispatch a unique job' => (bool) dispatch($unique()),
			'throw on the first attempt' => $this->throwOnce(),
			default => $this->performers[$name]($name, $order, $place),
		};
	}

	private function block(string $name, array $steps, Order $order, string $place): mixed
	{
		$work = fn (?Order $copy = null) => $this->perform($steps, $copy ?? $order, $place);
		// Blocks that follow each other share a lock, and those inside them take another.
		$lock = 'stock:' . substr_count($place, '/');
		$job = fn () => $this->locks->job($lock, static fn (ScriptedJob $job) => $work($job->data), $order);
		return match ($name) {
			'transaction' => DB::transaction(static fn () => $work()),
			'begin and commit' => self::beginAndCommit($work),
			'after commit' => DB::afterCommit(static fn () => $work()),
			'retried transaction' => self::retry($work),
			'rollback' => self::rollBack($work),
			'once' => $this->locks->once($this->run . $place, static fn () => $work()),
			'synchronous job' => (bool) dispatch_sync($job()),
			'dispatchNow' => Bus::dispatchNow($job()),
			'observer with a job' => $this->observe($order, static fn () => dispatch_sync($job())),
			'run()' => $this->locks->run($lock, static fn () => $work()),
			default => $this->performers[$name]($name, $order, $place, $work),
		};
	}

	private function pay(string $reference): bool
	{
		$payment = ['order_id' => 1, 'reference' => $reference];
		if (DB::table('payments')->where($payment)->exists()) {
			return false;
		}
		$this->charges[] = $reference;
		$this->pause();
		return DB::table('payments')->insert($payment);
	}

	private function throwOnce(): bool
	{
		[$isFirst, $this->hasThrown] = [!$this->hasThrown, true];
		return $isFirst ? throw new RuntimeException(self::MISHAP) : true;
	}

	private static function beginAndCommit(Closure $work): void
	{
		DB::beginTransaction();
		try {
			$work();
		} catch (Throwable $problem) {
			DB::rollBack();
			throw $problem;
		}
		DB::commit();
	}

	private static function retry(Closure $work): void
	{
		$attempts = 0;
		DB::transaction(static function () use ($work, &$attempts): void {
			$work();
			throw_if(++$attempts === 1, new PDOException('deadlock detected'));
		}, attempts: 2);
	}

	private static function rollBack(Closure $work): string
	{
		try {
			DB::transaction(static fn () => [$work(), throw new DomainException('Out of stock')]);
		} catch (DomainException $problem) {
			return $problem->getMessage();
		}
	}
}
