<?php
/* A queued job that is unique and carries a serialized Fenced, a lock's owner, and a cached value. */
declare(strict_types=1);

use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\HasFence;

require __DIR__ . '/../applications.inc';

final class StoredJob implements ShouldQueue, ShouldBeUnique
{
	use HasFence;
	use Queueable;

	public static array $runs = [];

	public function handle(): void
	{
		self::$runs[] = ['fenced' => $this->fence('account') > 0, 'long lease' => $this->fenceRemaining() > 300];
	}
}

function write(string $socket, bool $holds): string
{
	laravel_application($socket);
	$fenced = (new Fenced('account'))->expireAfter(600)->waitFor(1)->releaseAfter(2);
	if ($holds) {
		$fenced->holdAtLeast(600)->requeueFor(600)->interruptAfter(5);
	}
	dispatch((new StoredJob())->through([$fenced]));
	Cache::put('value', ['a' => 1], 600);
	$lock = Cache::lock('report', 600);
	same(true, $lock->get(), 'acquired');
	return $lock->owner();
}

function read(string $socket, string $owner, bool $holds): void
{
	laravel_application($socket);
	same(['a' => 1], Cache::get('value'), 'the cached value');
	same(false, Cache::lock('report', 600)->get(), 'the lock excludes others');
	same(true, Cache::restoreLock('report', $owner)->release(), 'its owner releases it');

	StoredJob::dispatch();
	same(1, Queue::size(), 'the queued job is still unique');
	Artisan::call('queue:work', ['--once' => true, '--sleep' => 0]);
	same([['fenced' => true, 'long lease' => true]], StoredJob::$runs, 'it runs with its middleware');
	same(0, Queue::size(), 'and leaves the queue');
	same(!$holds, Cache::lock('account', 600)->get(), 'its lock stays only for a minimum hold');
	StoredJob::dispatch();
	same(1, Queue::size(), 'its unique lock was released');
}
