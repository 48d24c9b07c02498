<?php
declare(strict_types=1);

// The recipes of the Laravel pages. DocsTest compares the pages with this file, and RecipesTest runs it.

namespace RedisLock\Laravel\Tests\Recipes;

use App\Models\Counter;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;
use LogicException;
use RedisLock\Laravel\Fenced;
use RedisLock\MutexFactory;
use RuntimeException;

function lockUntilCommit(string $name): int
{
	if (DB::transactionLevel() === 0) {
		throw new LogicException('Begin a transaction first');
	}
	$lock = app(MutexFactory::class)->lock($name, ttl: 60.0);
	$fence = $lock->acquire(wait: 5.0) ?? throw new RuntimeException("$name is busy");
	DB::afterCommit(fn () => rescue(fn () => $lock->release()));
	return $fence;
}

final class Transfer implements ShouldQueue
{
	use Queueable;

	public static ?\Closure $beforeWrite = null;

	public int $tries = 5;

	public function __construct(public int $fromId, public int $toId)
	{
	}

	public function middleware(): array
	{
		return collect([$this->fromId, $this->toId])
			->unique()
			->sort()
			->map(fn ($id) => Fenced::writes("account:$id"))
			->values()
			->all();
	}

	public function handle(): void
	{
		self::$beforeWrite?->__invoke();
		DB::transaction(function (): void {
			Counter::findOrFail($this->fromId)->decrement('n');
			Counter::findOrFail($this->toId)->increment('n');
		});
	}
}
