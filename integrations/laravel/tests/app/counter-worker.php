<?php
declare(strict_types=1);

// A worker for integrations/pdo/tests/Faults: with arguments it is artisan, and without them it serves a Sweep.

use App\Jobs\Increment;
use App\Models\Counter;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Queue;
use Symfony\Component\Console\Input\ArgvInput;

$loader = require __DIR__ . '/vendor/autoload.php';
foreach (getenv('TEST_RELEASE') ? ['Laravel', 'Common', 'Pdo'] : [] as $package) {
	$folder = getenv('TEST_RELEASE') . '/integrations/' . strtolower($package);
	$loader->setPsr4("RedisLock\\$package\\", "$folder/src");
}
// In the environment "testing", Laravel keeps every logged exception, and with it a database connection.
$_ENV['APP_ENV'] = $_SERVER['APP_ENV'] = 'production';
$app = require __DIR__ . '/bootstrap/app.php';
$app->make(Kernel::class)->bootstrap();
config([
	'database.default' => 'counters',
	'database.connections.counters' => json_decode(getenv('TEST_DATABASE'), true),
	'cache.stores.locks' => ['driver' => 'redislock', 'servers' => 'redis://127.0.0.1:' . getenv('TEST_LOCK_PORT')],
	'redislock.store' => 'locks',
	'queue.failed.driver' => 'null',
]);
if ($argc > 1) {
	exit($app->handleCommand(new ArgvInput()));
}

Event::listen(static function (JobExceptionOccurred $event): void {
	echo "failed: {$event->exception->getMessage()}\n";
	$event->job->delete();
});
while (($form = fgets(STDIN)) !== false) {
	$counter = str_contains($form, 'model') ? (new Counter())->newFromBuilder(['id' => 1]) : null;
	Queue::pushOn($queue = getenv('TEST_QUEUE') . getmypid(), new Increment(trim($form), $counter));
	app('queue.worker')->runNextJob('redis', $queue, new WorkerOptions(sleep: 0));
	echo "done\n";
}
