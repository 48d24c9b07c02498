<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use Closure;
use Illuminate\Cache\CacheManager;
use Illuminate\Foundation\Application;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Redis;
use Laravel\Octane\ApplicationFactory;
use Laravel\Octane\Contracts\Client;
use Laravel\Octane\OctaneResponse;
use Laravel\Octane\RequestContext;
use Laravel\Octane\Worker;
use Throwable;

/** Runs closures as requests of Octane's own worker. This class stands in for Swoole, RoadRunner or FrankenPHP. */
final class OctaneRequests implements Client
{
	private readonly Worker $worker;

	private Closure $work;

	private mixed $result;

	private ?Throwable $problem;

	private ?int $status;

	public function __construct(Application $app)
	{
		// Without "cache.store", the first request makes the default store, as it makes any other.
		$warm = array_diff(config('octane.warm'), ['cache.store', 'session', 'session.store']);
		config(['app.key' => str_repeat('k', 32), 'octane.warm' => $warm]);
		$app->make('router')->get('/octane', function (): void {
			try {
				$this->result = ($this->work)();
			} catch (Throwable $problem) {
				$this->problem = $problem;
			}
		});
		$app->make('cache')->forgetDriver();
		$this->worker = new Worker(new class ($app) extends ApplicationFactory {
			public function __construct(private Application $app)
			{
			}

			public function createApplication(array $initialInstances = []): Application
			{
				$this->app->loadDeferredProviders();
				return $this->warm($this->app);
			}
		}, $this);
		$this->worker->boot();
	}

	/** Runs a scenario in a worker that has served another tenant, and with a CacheManager of the tenant's own. */
	public function afterAnotherTenant(Closure $scenario): mixed
	{
		$this->send(static function (): void {
			$redis = Redis::connection()->client();
			[$store, $prefix] = [Cache::getStore(), Cache::getStore()->getPrefix()];
			$store->setPrefix("other:$prefix");
			if ($redis instanceof \Redis) {
				$redis->select(9);
			}
			Cache::lock('a', 100)->get();
			if ($redis instanceof \Redis) {
				$redis->select(0);
			}
			$store->setPrefix($prefix);
		});
		return $this->send(static function () use ($scenario): mixed {
			app()->extend('cache', static fn ($cache, $app) => new CacheManager($app));
			Cache::clearResolvedInstances();
			return $scenario();
		});
	}

	public function send(Closure $work): mixed
	{
		[$this->work, $this->result, $this->problem] = [$work, null, null];
		$this->handle(Request::create('/octane'));
		return $this->problem === null ? $this->result : throw $this->problem;
	}

	/** Sends a request to one of the application's own routes, and returns the status. */
	public function post(string $path): ?int
	{
		$this->status = null;
		$this->handle(Request::create($path, 'POST', server: ['HTTP_ACCEPT' => 'application/json']));
		return $this->status;
	}

	private function handle(Request $request): void
	{
		$this->worker->handle($request, new RequestContext());
		// The test's tearDown() uses the database outside a request.
		app('db')->setApplication(app());
	}

	public function marshalRequest(RequestContext $context): array
	{
		return [];
	}

	public function respond(RequestContext $context, OctaneResponse $response): void
	{
		$this->status = $response->response->getStatusCode();
		$this->problem ??= $response->response->exception ?? null;
	}

	public function error(Throwable $e, Application $app, Request $request, RequestContext $context): void
	{
		$this->problem ??= $e;
	}
}
