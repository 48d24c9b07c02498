<?php

/* A Laravel application whose prefix comes from its name, unless it switches to a tenant. */

declare(strict_types=1);

use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;

require __DIR__ . '/../applications.inc';
require __DIR__ . '/work.inc';

function work(string $socket, string $database, string $name, ?string $tenant): string
{
	// The configuration reads this variable, as it does in a new application.
	putenv("APP_NAME=$name");
	laravel_application($socket)['config']->set([
		'database.default' => 'sqlite',
		'database.connections.sqlite' => ['driver' => 'sqlite', 'database' => $database],
	]);
	check(str_starts_with(Cache::getPrefix(), $name), 'the prefix follows the name');
	if ($tenant !== null) {
		Cache::getStore()->setPrefix("tenant-$tenant:");
	}
	return withdraw(Fenced::writes('account')->run(...), DB::statement(...));
}
