<?php

/* Each function runs $work as a job under the lock NAME, and returns what the framework has reported about the lock. */

declare(strict_types=1);

use Illuminate\Contracts\Debug\ExceptionHandler;
use RedisLock\Laravel\Fenced;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Tests\Support\BareMiddleware;
use Symfony\Component\DependencyInjection\ServiceLocator;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

require_once __DIR__ . '/../../symfony/tests/Support/BareMiddleware.php';

const PREFIX = 'table:';
const NAME = 'job';

function run_in_laravel(string|array $servers, float $lease, Closure $work): array
{
	static $app, $reported;
	if ($app === null) {
		$app = laravel_application(shared_socket());
		$app->make(ExceptionHandler::class)->reportable(function (Throwable $problem) use (&$reported) {
			$reported[] = $problem instanceof RedisLock\LostException ? 'lost' : 'not released';
		})->stop();
	}
	$reported = [];
	$store = uniqid();
	config(["cache.stores.$store" => ['driver' => 'redislock', 'servers' => $servers, 'prefix' => PREFIX]]);
	(new Fenced(NAME))->onStore($store)->expireAfter($lease)->interruptAfter(INF)->handle(new stdClass(), $work);
	return $reported;
}

function run_in_symfony(string|array $servers, float $lease, Closure $work): array
{
	$log = new class extends Psr\Log\AbstractLogger {
		public array $reported = [];

		public function log($level, $message, array $context = []): void
		{
			if ($level === 'warning') {
				$this->reported[] = str_contains($message, 'was lost') ? 'lost' : 'not released';
			}
		}
	};
	$locking = BareMiddleware::create(
		ClientFactory::create($servers, PREFIX),
		new Requirements($lease, 0.0),
		new ServiceLocator([]),
		logger: $log,
	);
	$handling = new HandleMessageMiddleware(new HandlersLocator([stdClass::class => [$work]]));
	$stamps = [new LockStamp(NAME), new ReceivedStamp('async')];
	(new MessageBus([$locking, $handling]))->dispatch(new stdClass(), $stamps);
	return $log->reported;
}
