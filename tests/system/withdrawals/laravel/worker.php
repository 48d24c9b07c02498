<?php
declare(strict_types=1);

// A Laravel application with one job, and its queue:work. Bank starts it.

namespace RedisLock\Tests\Withdrawals\Laravel;

use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\RedisLockServiceProvider;
use RedisLock\Tests\Withdrawals\Teller;

require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php';
require __DIR__ . '/../Teller.php';

final class Account extends Model
{
	public $timestamps = false;
}

final class Withdraw implements ShouldQueue
{
	use Queueable;

	public $tries = 0;

	public $timeout = 0;

	public readonly string $id;

	public function __construct(public int $number, public Account $account, public string $lock, public string $form)
	{
		$this->id = "withdrawal:$number.";
	}

	public function middleware(): array
	{
		if ($this->form === 'stock') {
			return [(new WithoutOverlapping($this->lock))->expireAfter(30)];
		}
		$fenced = Fenced::writes($this->lock);
		// A waiter does not notice that the test has deleted the lock, so a long wait would only make the test slow.
		return [getenv('TEST_FAULTS') ? $fenced->waitFor(0.2)->releaseAfter(1, 1) : $fenced];
	}

	public function handle(): void
	{
		Teller::reach('locked', $this->number);
		Teller::finish($this->number, match ($this->form) {
			'once' => Fenced::once($this->id, $this->withdraw(...)),
			'transaction' => DB::transaction($this->withdraw(...)),
			'stock' => $this->withdraw(),
		} ?? true);
	}

	private function withdraw(): void
	{
		$this->account->cents -= 1;
		usleep(2000);
		Teller::reach('read', $this->number);
		$this->account->save();
		Teller::reach('written', $this->number);
		DB::table('audit')->insert(['id' => bin2hex(random_bytes(16)), 'number' => $this->number]);
	}
}

$isStock = (bool) getenv('TEST_STOCK');
@mkdir(($base = getcwd() . '/laravel-' . (int) $isStock) . '/bootstrap/cache', recursive: true);
$providers = $isStock ? [] : [RedisLockServiceProvider::class];
$app = Application::configure($base)->withProviders($providers, false)->withExceptions()->create();
$app->make(Kernel::class)->bootstrap();
config([
	'logging.default' => 'null',
	'cache.default' => 'redis',
	'cache.stores.redis.driver' => $isStock ? 'redis' : 'redislock',
	'cache.stores.redis.lock_connection' => 'cache',
	'database.redis.cache.port' => getenv('TEST_LOCK_PORT'),
	'database.redis.default.port' => getenv('TEST_QUEUE'),
	'database.default' => 'main',
	'database.connections.main' => json_decode(getenv('TEST_DATABASE'), true),
	'database.redis.options.prefix' => '',
	'queue.default' => 'redis',
	'queue.connections.redis.retry_after' => 3600,
	'queue.failed.driver' => 'null',
]);

$dispatch = static fn (int $number, int $account, string $lock, string $form) =>
	Queue::push(new Withdraw($number, (new Account())->newFromBuilder(['id' => $account]), $lock, $form));
Queue::looping(static fn () => Teller::ready($dispatch));
Queue::before(static fn () => print("attempt\n"));
Queue::exceptionOccurred(static fn (JobExceptionOccurred $event) => Teller::fail($event->exception));
// Laravel's worker quits after it has lost a connection. This process stays, so that a retry meets what was left.
while ($app->make(Kernel::class)->call('queue:work --sleep=0.01 --memory=1024 --quiet') === 0) {
	$app->make('queue.worker')->shouldQuit = false;
}
