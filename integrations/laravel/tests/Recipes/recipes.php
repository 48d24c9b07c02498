<?php
declare(strict_types=1);

// The recipes of the Laravel pages. DocsTest compares the pages with this file, and RecipesTest runs it.

namespace RedisLock\Laravel\Tests\Recipes;

use Illuminate\Support\Facades\DB;
use LogicException;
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
