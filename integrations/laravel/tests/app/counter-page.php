<?php

// A page for PHP-FPM that adds 1 to a counter, in the database that TEST_DATABASE describes.

declare(strict_types=1);

use App\Models\Counter;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\Fenced;
use RedisLock\LostException;
use RedisLock\Tests\Support\WebServer;

require __DIR__ . '/vendor/autoload.php';

$_ENV['APP_ENV'] = $_SERVER['APP_ENV'] = 'production';
$app = require __DIR__ . '/bootstrap/app.php';
$request = $app->instance('request', Request::capture());
$app->make(Kernel::class)->bootstrap();
config(['database.default' => 'main', 'database.connections.main' => json_decode(getenv('TEST_DATABASE'), true)]);

Route::get('/', static function (Request $request) {
	$add = static function () use ($request): int {
		$counter = Counter::find(1);
		WebServer::pauseHere();
		$counter->forceFill(['n' => $counter->n + 1])->save();
		if ($request->has('exit')) {
			exit('exited');
		}
		return $counter->n;
	};
	$work = $request->has('transaction') ? static fn () => DB::transaction($add) : $add;
	$ttl = $request->integer('ttl', 3600);
	try {
		return match ($request->query('lock', 'run')) {
			'run' => Fenced::writes('counter')->expireAfter($ttl)->waitFor(40)->run($work),
			'cache' => Cache::lock('counter', $ttl)->block(40, $work),
			'none' => $work(),
		};
	} catch (LostException) {
		return response('lost', 503);
	}
});
$app->handleRequest($request);
