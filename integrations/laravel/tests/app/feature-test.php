<?php

// An application's feature test of a controller that calls Fenced::run(). It prints the status of each response.

declare(strict_types=1);

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Illuminate\Foundation\Testing\RefreshDatabase;
use Illuminate\Foundation\Testing\RefreshDatabaseState;
use Illuminate\Foundation\Testing\TestCase;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\Fenced;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\Unfenced;

require_once __DIR__ . '/vendor/autoload.php';

echo implode(' ', (new class ('statuses') extends TestCase {
	use RefreshDatabase;

	public function createApplication()
	{
		$app = require __DIR__ . '/bootstrap/app.php';
		$app->make(Illuminate\Contracts\Console\Kernel::class)->bootstrap();
		config([
			'cache.default' => 'array',
			'database.default' => 'main',
			'database.connections.main' => json_decode(getenv('TEST_DATABASE'), true),
		]);
		return $app;
	}

	public function statuses(): array
	{
		RefreshDatabaseState::$migrated = true;
		$this->setUp();
		$add = static fn () => tap(Counter::find(1), static fn (Counter $counter) => $counter->n++)->save();
		$work = static function () use ($add): void {
			$add();
			request()->validate(['cents' => 'integer']);
			Queue::push(new ScriptedJob($add, []));
		};
		Route::get('/', static function () use ($work): void {
			try {
				Fenced::writes('a')->waitFor(0)->run(static fn () => DB::transaction($work));
			} catch (NotAcquiredException) {
				abort(409);
			} catch (LostException) {
				abort(503);
			}
		});
		$queue = Queue::getFacadeRoot();
		Queue::fake();
		$seen = [$this->getJson('/')->status(), $this->getJson('/?cents=x')->status()];
		$seen[] = Queue::pushed(ScriptedJob::class)->count();
		Queue::swap($queue);
		$reads = 0;
		Counter::retrieved(static function () use (&$reads, $add): void {
			if (++$reads === 1) {
				Cache::lock('a')->forceRelease();
				Unfenced::run(static fn () => dispatch_sync(new ScriptedJob($add, [Fenced::writes('a')])));
			}
		});
		$seen = [...$seen, $this->getJson('/')->status(), $this->getJson('/')->status()];
		Cache::lock('a', 60)->get();
		$busy = $this->getJson('/');
		$hint = str_contains($busy->json('message'), 'redislock/polyfill') ? ['names the polyfill'] : [];
		return [...$seen, $busy->status(), ...$hint];
	}
})->statuses());
