<?php

declare(strict_types=1);

/*
 * Each setting, each ?option of a DSN and each argument of Locked and LockStamp, with the paths that it should reach.
 * A row is null if it needs the extension and the tests run on the polyfill, or the other way round.
 */

namespace RedisLock\Symfony\Tests\Config\Matrix;

use Closure;
use RedisLock\Client;
use RedisLock\Symfony\Config\Dsn;
use RedisLock\Symfony\Doctor\Audit;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\App\FencedWork;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;
use RuntimeException;
use Symfony\Component\Clock\MockClock;
use Symfony\Component\Console\Command\InvokableCommand;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Lock\LockInterface;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Scheduler\Generator\Checkpoint;
use Throwable;

require_once __DIR__ . '/fixtures.php';
spl_autoload_register(static function (string $class): void {
	if (str_starts_with($class, 'RedisLock\Session\\')) {
		require __DIR__ . '/../../../../session/src/' . substr($class, strlen('RedisLock\Session\\')) . '.php';
	}
});

$ifExtension = fn (Row $row) => extension_loaded('redislock') ? $row : null;
// Symfony 8.2 reads the variable of an "enabled" option itself, when it compiles the container.
$before82 = fn (Row $row) => class_exists('Symfony\Component\Lock\LockBundle') ? null : $row;
$ifPolyfill = fn (Row $row) => extension_loaded('redislock') ? null : $row;

// Configurations.
$set = fn (array $settings, mixed $lock = 'redislock') => ['redislock' => $settings, 'framework' => ['lock' => $lock]];
$messenger = fn (array $settings) => $set(['messenger' => $settings]);
$service = fn (string $class, string ...$tags) => (new Definition($class))->setTags(array_fill_keys($tags, [[]]));
$ownClient = fn (mixed ...$arguments) => ['services' => [Client::class => new Definition(Client::class, $arguments)]];
$tenantsClient = ['services' => [Client::class => (new Definition(Client::class, ['{url}', '']))->setShared(false)]];
$known = fn (string $class) => ['services' => [$class => $service($class)->setAutowired(true)]];
$semaphores = ['aliases' => ['semaphores' => 'redislock.semaphore_store']];
$connection = ['connect_timeout' => 7, 'timeout' => 20, 'retry_for' => 30];
$all = $connection + ['prefix' => 'shop:', 'persistent' => false]
	+ ['initial_ttl' => 40, 'max_wait' => 0, 'hand_over' => false];
$short = $set(['connect_timeout' => 0.9, 'timeout' => 0.9, 'retry_for' => 2], '{dsn}');
$hasty = fn (string $dsn) => $set(['timeout' => 0.9, 'prefix' => null], $dsn);
$ofDsn = $set(
	['prefix' => 'x:', 'initial_ttl' => 90, 'max_wait' => 500, 'timeout' => 0.5, 'connect_timeout' => 0.5],
	'{dsn}?prefix=own:&initial_ttl=40&max_wait=0&timeout=20&connect_timeout=7&confirm_release=0',
);
$inBundleDsn = $set(['dsn' => '{dsn}?prefix=own:&initial_ttl=40&max_wait=0&confirm_release=0']);
$twice = $set(['dsn' => '{dsn}?prefix=own:&max_wait=1', 'prefix' => 'own:', 'max_wait' => 1]);
$defaults = ['connect_timeout' => 1, 'timeout' => 1, 'retry_for' => 10, 'initial_ttl' => 300];
$unused = ['task_lease' => 20, 'migrate_from' => ['lock' => 'flock', 'semaphore' => '{symfony}']];
$unused = $set($unused + $all, 'in-memory');
$disabled = $messenger(['enabled' => false]);
$plainDsn = ['prefix' => null];
$quorum = $set(['dsn' => '{dsn}?db=1,{url}2,{url}3']);
$combined = ['{dsn}?prefix=one:', '{dsn}?prefix=two:'];
$onlyCombined = $set(['task_lease' => 20], ['default' => $combined]);
$alsoCombined = $set(['task_lease' => 20], ['default' => 'redislock', 'other' => $combined]);
$ownStore = fn (array $arguments) => $set(['task_lease' => 20], 'store')
	+ ['services' => ['store' => new Definition(LockStore::class, [new Reference(Client::class), ...$arguments])]];
$alsoOwnStore = $set(['task_lease' => 20], ['default' => 'redislock', 'other' => 'store']) + $ownStore([]);
$debug = ['parameters' => ['kernel.debug' => true]];
$batch = ['services' => ['handler' => $service(BatchHandler::class, 'messenger.message_handler')]];
$tenancy = fn (string ...$more) => [
	'framework' => ['messenger' => ['buses' => ['bus.main' => ['middleware' => [Tenancy::class, ...$more]]]]],
	'services' => [Tenancy::class => $service(Tenancy::class)],
];
$session = fn (array $settings, array $more = []) => $set(['session' => $settings] + $more);
// No renewal must notice that the test has deleted the lock.
$unverified = $session(['verify' => false] + (extension_loaded('redislock') ? ['ttl' => 600] : []));

// Actions.
$lock = fn (Scene $scene) => $scene->lock();
$client = fn (string $name) => fn (Scene $scene) => $scene->clientSetting($name);
$keys = fn (Closure $take, string $pattern) => function (Scene $scene) use ($take, $pattern) {
	$held = $take($scene);
	return $held && Redis::shared()->command('KEYS', $pattern) !== '';
};
$initialTtl = fn (string $key) => fn (Scene $scene) => $scene->lock(null) ? Scene::ttl($key) : 0;
$waitForever = fn (Scene $scene) => $scene->lock() && $scene->services->get('locks')->createLock('a')->acquire(true);
$serialize = fn (Scene $scene) => serialize($scene->lock()->key());
$with = fn (string $name, string $value, Closure $action) => function (Scene $scene) use ($name, $value, $action) {
	ini_set("redislock.$name", $value);
	return $action($scene);
};
$variable = fn (string $value, Closure $action) => function (Scene $scene) use ($value, $action) {
	$_ENV['MATRIX'] = $value;
	return $action($scene);
};
$command = fn (mixed $command) => fn (Scene $scene) => $scene->command($command);
$warmUp = $command('cache:warmup');
$run = fn (Scene $scene) => $scene->services->get('warnings')->beforeRun();
$timeouts = fn (Scene $scene) => $scene->services->get('doctor')->environment()['REDISLOCK_TIMEOUTS'] ?? null;
$ttlOption = fn (string ...$words) => fn ($scene) => $scene->services->get('doctor')->withTtl(['doctor', ...$words]);
$stall = function (Scene $scene) {
	$scene->lock(name: 'connect');
	Redis::shared()->command('CLIENT', 'PAUSE', '2500');
	return $scene->lock()->isAcquired();
};
$schedule = function (LockInterface $held) {
	(new Checkpoint('schedule', $held))->acquire((new MockClock())->now());
	return Scene::ttl('a') + Scene::ttl('redislock:a');
};
$task = fn (Scene $scene, bool $autoRelease = true) =>
	$schedule($scene->services->get('locks')->createLock('a', autoRelease: $autoRelease));
$traced = fn (Scene $scene) => new TracedLock($scene->services->get('locks')->createLock('a'));
$tracedTask = fn (Scene $scene) => $schedule($traced($scene));
$tracedLock = fn (Scene $scene) => $traced($scene)->acquire();
$lastingTask = fn (Scene $scene) => $task($scene, false);
// A release that is not confirmed cannot notice that the lock is gone.
$missesLoss = fn (string $key) => function (Scene $scene) use ($key) {
	$held = $scene->lock();
	Redis::shared()->command('DEL', $key);
	$held->release();
	return $scene->services->get('logger')->first('was lost') === null;
};
$handle = fn (Job $job, LockStamp ...$stamps) => fn (Scene $scene) => $scene->handle($job, $stamps);
$send = fn (Job $job, LockStamp ...$stamps) => fn (Scene $scene) => $scene->handle($job, $stamps, inWorker: false);
$contend = function (Scene $scene, Job $job = new Simple(), ?LockStamp $stamp = null, bool $inWorker = true) {
	Scene::hold('a');
	$scene->handle($job, $stamp, inWorker: $inWorker);
	return array_map(fn ($again) => $again->last(DelayStamp::class)->getDelay(), $scene->requeued());
};
$shop = fn (array $settings, Closure $action) => function () use ($settings, $action) {
	$shop = new Shop('sqlite', ['redislock' => $settings]);
	try {
		return $action($shop);
	} finally {
		$shop->stop();
	}
};
$staleWrite = fn (?LockStamp $stamp, ?string $row = null) => function (Shop $shop) use ($stamp, $row) {
	$write = fn ($db) => $shop->overtake('a', $row) && $db->executeStatement('UPDATE counters SET n = 1');
	try {
		$shop->dispatch(...($stamp === null ? [new FencedWork($write)] : [new Work($write), $stamp]));
		return 'written';
	} catch (Throwable $problem) {
		return Shop::cause($problem);
	}
};
$stale = 'StaleFenceException';

// What each option does to a message. Each gets the scene, the message, its stamp, and whether a worker handles it.
$effects = [
	'name' => function (Scene $scene, Job $job, ?LockStamp $stamp, bool $inWorker) {
		$scene->handle($job, $stamp, function () use (&$ttl) {
			$ttl = Scene::ttl('a');
		}, $inWorker);
		return $ttl > 0 && Scene::ttl('a') === 0;
	},
	'ttl' => function (Scene $scene, Job $job, ?LockStamp $stamp, bool $inWorker) {
		$scene->handle($job, $stamp, function () use (&$ttl) {
			$ttl = Scene::ttl('a');
		}, $inWorker);
		return $ttl > 30;
	},
	'wait' => function (Scene $scene, Job $job, ?LockStamp $stamp, bool $inWorker) {
		(new Client(Scene::url(), ''))->lock('a', 0.3, false)->acquire();
		$scene->handle($job, $stamp, function () use (&$ran) {
			$ran = true;
		}, $inWorker);
		return $ran;
	},
	'keepForRetry' => function (Scene $scene, Job $job, ?LockStamp $stamp) {
		$scene->handle($job, $stamp, fn () => throw new RuntimeException());
		return Scene::ttl('a') > 0;
	},
	'renewFor' => function (Scene $scene, Job $job, ?LockStamp $stamp) {
		$scene->handle($job, $stamp, function (MessageLock $lock) use (&$ended) {
			Eventually::true('the lease ends', fn () => !$lock->isHeld());
			$ended = true;
		});
		return $ended;
	},
	'minHold' => function (Scene $scene, Job $job, ?LockStamp $stamp, bool $inWorker) {
		$scene->handle($job, $stamp, null, $inWorker);
		return Scene::ttl('a') > 30;
	},
	'dropIfHeld' => fn (Scene $scene, ...$message) => $contend($scene, ...$message) === [] && $scene->failure === null,
];
$options = [
	'name' => [[], new Simple()],
	'ttl' => [['ttl' => 90.0], new #[Locked('a', ttl: 90.0)] class () extends Job {
	}],
	'wait' => [['wait' => 60.0], new #[Locked('a', wait: 60.0)] class () extends Job {
	}],
	'keepForRetry' => [['keepForRetry' => true], new #[Locked('a', keepForRetry: true)] class () extends Job {
	}],
	'renewFor' => [['ttl' => 2.0, 'renewFor' => 0.0], new #[Locked('a', 2.0, renewFor: 0.0)] class () extends Job {
	}],
	'minHold' => [['minHold' => 90.0], new #[Locked('a', minHold: 90.0)] class () extends Job {
	}],
	'dropIfHeld' => [['dropIfHeld' => true], new #[Locked('a', dropIfHeld: true)] class () extends Job {
	}],
];

$table = [
	'dsn' => [
		'the store' => Row::applied([], $keys($lock, 'a')),
		'a semaphore' => Row::applied($semaphores, $keys(fn ($scene) => $scene->semaphore(), '*a:semaphore*')),
		'a semaphore on a quorum' =>
			$ifExtension(Row::refused($quorum + $semaphores, fn ($scene) => $scene->semaphore(), 'quorum')),
		'a quorum on the polyfill' => $ifPolyfill(Row::refused($quorum, $lock, 'quorum')),
		'an own client' => $ifExtension(Row::reported($ownClient('{url}?db=1', ''), $lock, 'ignores redislock.dsn')),
		'an own client, in a test' => $ifExtension(
			Row::reported($set(['dsn' => 'in-memory']) + $ownClient('{url}', ''), $lock, 'ignores redislock.dsn'),
		),
		"a tenant's client, in a test" => $ifExtension(
			Row::reported($set(['dsn' => 'in-memory']) + $tenantsClient, $lock, 'ignores redislock.dsn'),
		),
		// Nothing connects to these addresses.
		'an own client on localhost' => Row::applied(
			$set(['dsn' => 'redis://127.0.0.1:1']) + $ownClient('redis://localhost:1', ''),
			$run,
			null,
		),
		'an own client with another login' => Row::applied(
			$set(['dsn' => 'unix://admin:secret@{socket}']) + $ownClient('unix://app:other@{socket}', ''),
			$run,
			null,
		),
	],
	'prefix' => [
		'the store' => Row::applied($set($all), $keys($lock, 'shop:a')),
		'a semaphore' => Row::applied($set($all) + $semaphores, $keys(fn ($scene) => $scene->semaphore(), '*shop:a*')),
		'a session' => Row::applied($session([], $all), $keys(fn ($scene) => $scene->session(), 'shop:*')),
		'an own DSN' => Row::reported($set($all, '{dsn}'), $lock, 'prefix does not apply'),
		'an own client' =>
			$ifExtension(Row::reported($set($all) + $ownClient('{url}'), $lock, 'ignores redislock.prefix')),
		'an own client that agrees' => Row::applied($ownClient('{url}', ''), $keys($lock, 'a')),
		'an own client, and no setting' =>
			$ifExtension(Row::found($set($plainDsn) + $ownClient('{url}', 'shop:'), 'ignores redislock.prefix', $lock)),
		'run' => $ifExtension(
			Row::reported($set($plainDsn) + $ownClient('{url}', 'shop:'), $run, 'ignores redislock.prefix'),
		),
	],
	'persistent' => [
		'the store' => $ifExtension(Row::applied($set($all), $client('persistent'), '')),
		'an own DSN' => Row::reported($set($all, '{dsn}'), $lock, 'persistent does not apply'),
		'an own DSN and php.ini' => $ifExtension(Row::applied(
			$set(['persistent' => false] + $plainDsn, '{dsn}'),
			$with('persistent', '', $client('persistent')),
			'',
		)),
		'an own client' =>
			$ifExtension(Row::reported($set($all) + $ownClient('{url}'), $lock, 'persistent does not apply')),
	],
	'initial_ttl' => [
		'the store' => Row::applied($set($all), $initialTtl('shop:a'), 40),
		'a quorum' => $ifExtension(Row::refused($quorum, fn ($scene) => $scene->lock(null), '120')),
	],
	'max_wait' => ['the store' => Row::refused($set($all), $waitForever, 'held by another owner')],
	'hand_over' => [
		// Depending on its version, Symfony says "cannot be serialized" or "doesn't support serialization".
		'the store' => Row::refused($set($all), $serialize, ' serializ'),
		'a semaphore' => Row::applied(
			$set($all) + $semaphores,
			fn ($scene) => count(preg_grep('/hint .*hand_over does not apply to semaphores/', $scene->findings())),
			1,
		),
		'no semaphore' => Row::applied($set($all), fn ($scene) => $scene->findings(), []),
		'an own store' => Row::refused($set($all, 'store') + ['services' => [
			'store' => new Definition(LockStore::class, [new Reference(Client::class), '$handOver' => false]),
		]], $serialize, ' serializ'),
	],
	'task_lease' => [
		'the store' => $ifExtension(Row::applied($set(['task_lease' => 20]), $task, 20)),
		'an own DSN' => $ifExtension(Row::applied($set(['task_lease' => 20] + $plainDsn, '{dsn}'), $task, 20)),
		'a client as the resource' => $ifExtension(Row::applied($set(['task_lease' => 20], Client::class), $task, 20)),
		'another store' => Row::reported($unused, null, 'task_lease is ignored, because no resource'),
		'another store, beside our factory' => $ifExtension(Row::applied(
			$set(['task_lease' => 20], 'in-memory')
				+ ['services' => ['user' => new Definition('ArrayObject', [[new Reference(LockFactory::class)]])]],
			$warmUp,
			null,
		)),
		'migrate_from' => Row::reported(
			$set(['task_lease' => 20, 'migrate_from' => ['lock' => 'in-memory']]),
			$task,
			'task_lease is ignored: the migrate_from store',
		),
		'the polyfill' => $ifPolyfill(Row::reported($set(['task_lease' => 20]), $task, 'ignored: the polyfill')),
		'the polyfill on a laptop' => $ifPolyfill(Row::found($set(['task_lease' => 20]) + $debug, 'the polyfill')),
		'another store in development' => Row::found($unused + $debug, 'task_lease is ignored'),
		'another store in tests' =>
			Row::found($set(['task_lease' => 20, 'dsn' => 'in-memory'], 'in-memory'), 'task_lease is ignored'),
		'a combined store' => Row::logged($onlyCombined, $task, 'a decorator, a combined store'),
		'a combined store beside a single one' => $ifExtension(Row::applied($alsoCombined, $task, 20)),
		'a task on the combined one of those' => Row::logged(
			$set(['task_lease' => 20], ['default' => $combined, 'other' => 'redislock']),
			$task,
			'a decorator, a combined store',
		),
		'a decorated lock' => Row::logged($set(['task_lease' => 20]), $tracedTask, 'a decorator'),
		'a decorated lock, for no task' => $ifExtension(Row::applied($set(['task_lease' => 20]), $tracedLock)),
		'a decorated lock, and no setting' => Row::applied([], $tracedTask, 300),
		'an own store, which has its own argument' => $ifExtension(Row::applied($ownStore([]), $task, 300)),
		'an own store with taskLease' => $ifExtension(Row::applied($ownStore(['$taskLease' => 20.0]), $task, 20)),
		'an own store with all arguments' =>
			$ifExtension(Row::applied($ownStore([300.0, null, true, true, 20.0]), $task, 20)),
		'an own store beside ours' => $ifExtension(Row::applied($alsoOwnStore, $task, 20)),
		'autoRelease: false' => Row::logged($set(['task_lease' => 20]), $lastingTask, 'autoRelease'),
		'autoRelease: false, for no task' => $ifExtension(Row::applied($set(['task_lease' => 20]), $keys($lock, 'a'))),
		'doctor, without sessions' =>
			$ifExtension(Row::applied($set(['task_lease' => 20] + $connection), $ttlOption(), ['doctor', '--ttl=20'])),
		'doctor, with the default timeout' =>
			$ifExtension(Row::applied($set(['task_lease' => 5]), $ttlOption(), ['doctor', '--ttl=30'])),
		'doctor, with a longer timeout' =>
			$ifExtension(Row::applied($set(['task_lease' => 5] + $connection), $ttlOption(), ['doctor', '--ttl=5'])),
		'doctor' => $ifExtension(Row::applied($set(['task_lease' => 20]), $ttlOption(), ['doctor', '--ttl=20'])),
	],
	'confirm_release' => [
		'the store' => $ifExtension(Row::applied($set(['confirm_release' => false]), $missesLoss('a'))),
		'an own DSN' => $ifExtension(
			Row::applied($set(['confirm_release' => false] + $plainDsn, '{dsn}'), $missesLoss('redislock:a')),
		),
		'a client as the resource' =>
			$ifExtension(Row::applied($set(['confirm_release' => false], Client::class), $missesLoss('a'))),
	],
	'migrate_from.lock' => [
		'an own DSN' => Row::applied(
			$set(['migrate_from' => ['lock' => '{symfony}']] + $plainDsn, '{dsn}'),
			fn ($scene) => $scene->lock() && Scene::ttl('a') > 0 && Scene::ttl('redislock:a') > 0,
		),
		'another store' => Row::reported($unused, null, 'migrate_from.lock is ignored'),
	],
	'migrate_from.semaphore' => [
		'a semaphore' => Row::applied(
			$set(['migrate_from' => ['semaphore' => '{symfony}']]) + $semaphores,
			$keys(fn ($scene) => $scene->semaphore(), '{a}:weight'),
		),
		'another store' => Row::reported($unused, null, 'migrate_from.semaphore is ignored'),
	],

	'fence_writes' => [
		'a message' => Row::applied([], $shop(['fence_writes' => true], $staleWrite(Shop::stamp('a', null))), $stale),
		'no Doctrine' => Row::refused($set(['fence_writes' => true]), $handle(new Simple()), 'DoctrineBundle'),
		'no middleware' =>
			Row::reported($set(['fence_writes' => true, 'messenger' => false]), null, 'fence_writes is ignored'),
	],
	'fence_connections' => [
		'a message' => Row::applied([], $shop(['fence_connections' => ['default']], $staleWrite(null)), $stale),
		'no Doctrine' => Row::refused($set(['fence_connections' => ['default']]), $lock, 'has no connection'),
	],
	'unfenced_tables' => [
		'a message' => Row::applied([], $shop(['unfenced_tables' => ['counters']], $staleWrite(null)), 'written'),
	],
	'fence_by_prefix' => [
		'a message' =>
			Row::applied([], $shop(['fence_by_prefix' => true], $staleWrite(null, "\0redislock:a")), $stale),
		'an own client' => $ifExtension(Row::reported(
			$set(['fence_by_prefix' => true] + $plainDsn) + $ownClient('{url}', 'shop:'),
			$lock,
			'fence_by_prefix does not use',
		)),
	],

	'session.enabled' => [
		'a session' => Row::applied($session([]), $keys(fn ($scene) => $scene->session(), '*session*')),
		'a variable' => $before82(Row::reported(
			$session(['enabled' => '%env(bool:MATRIX)%']),
			$variable('0', $warmUp),
			'session.enabled counts as true',
		)),
	],
	'session.ttl' => [
		'a session' => $ifExtension(Row::applied($session(['ttl' => 20], $connection), function (Scene $scene) {
			$open = $scene->session();
			return Scene::ttl(Redis::shared()->command('KEYS', 'session:*'));
		}, 20)),
		'the polyfill' => $ifPolyfill(Row::reported($session(['ttl' => 20]), null, 'session.ttl is ignored')),
		'doctor' => $ifExtension(
			Row::applied($session(['ttl' => 20], $connection), $ttlOption(), ['doctor', '--ttl=20']),
		),
		'doctor, with the default timeout' => Row::applied($session([]), $ttlOption(), ['doctor', '--ttl=30']),
	],
	'session.wait' => ['a session' => Row::refused($session(['wait' => 0.1]), $secondRequest = function (Scene $scene) {
		$first = $scene->session();
		$kernel = $scene->services->get('kernel');
		$kernel->reboot(null);
		$second = $kernel->getContainer()->get('sessions');
		$second->open('', 'name');
		$second->read('visitor');
	}, 'after 0.1 s')],
	'session.max_waiters' => ['a session' => Row::refused($session(['max_waiters' => 0]), $secondRequest, 'is 0')],
	'session.renew_for' => [
		'a session' => Row::refused($session(['renew_for' => 1]), fn ($scene) => $scene->session(), 'renewFor'),
	],
	'session.verify' => ['a session' => Row::applied($unverified, function ($scene) {
		$handler = $scene->session();
		Redis::shared()->command('FLUSHALL');
		return $handler->write('visitor', 'data');
	})],
	'session.fail_open' => ['a session' => Row::applied(
		$session(['fail_open' => true, 'wait' => 0], ['dsn' => '{dsn}.missing']),
		function (Scene $scene) {
			$log = ini_set('error_log', '/dev/null');
			try {
				return $scene->session()->write('visitor', 'data');
			} finally {
				ini_set('error_log', $log);
			}
		},
	)],

	'messenger.enabled' => [
		'a known class' => Row::reported($disabled + $known(Simple::class), null, 'without its lock'),
		'a stamp' => Row::logged($disabled, $handle(new Job(), new LockStamp('a')), 'without its'),
		'no locked message' => Row::applied($disabled, $handle(new Job()), null),
		'a variable' => $before82(Row::reported(
			$messenger(['enabled' => '%env(bool:MATRIX)%']),
			$variable('0', $warmUp),
			'messenger.enabled counts as true',
		)),
	],
	'messenger.ttl' => [
		'a message' =>
			Row::applied($messenger(['ttl' => 90]), fn ($in) => $effects['ttl']($in, new Simple(), null, true)),
		'doctor' => Row::applied($messenger(['ttl' => 90]), $ttlOption('-j'), ['doctor', '--ttl=90', '-j']),
		'doctor, without Messenger' => Row::applied($disabled, $ttlOption(), ['doctor']),
		'doctor --ttl' => Row::applied($messenger(['ttl' => 90]), $ttlOption('-t5'), ['doctor', '-t5']),
	],
	'messenger.renew_for' => ['a message' => Row::applied(
		$messenger(['ttl' => 2, 'renew_for' => 0]),
		fn ($scene) => $effects['renewFor']($scene, new Simple(), null),
	)],
	'messenger.wait' => ['a message' => Row::applied(
		$messenger(['wait' => 60]),
		fn ($scene) => $effects['wait']($scene, new Simple(), null, true),
	)],
	'messenger.grace' => [
		'a message' => $ifExtension(Row::applied($messenger(['grace' => 0, 'ttl' => 2]), function (Scene $scene) {
			$scene->handle(new Simple(), null, function () {
				Redis::shared()->command('FLUSHALL');
				for ($end = time() + 60; time() < $end;) {
					usleep(1000);
				}
			});
			return $scene->services->get('logger')->first('had to be interrupted') !== null;
		})),
		'the polyfill' => $ifPolyfill(Row::reported($messenger(['grace' => 0]), null, 'grace is ignored')),
	],
	'messenger.checkpoints' => ['a message' => Row::applied($messenger(['checkpoints' => false]), function ($scene) {
		$scene->handle(new Simple(), null, function (MessageLock $lock) use (&$fence) {
			Redis::shared()->command('FLUSHALL');
			$fence = $lock->renew() ? 0 : $lock->fence;
		});
		return $fence > 0;
	})],
	'messenger.min_delay' => ['a message' => $delay = Row::applied(
		$messenger(['min_delay' => 50, 'max_delay' => 50]),
		$contend,
		[50_000],
	)],
	'messenger.max_delay' => ['a message' => $delay],
	'messenger.limit' => ['a message' => Row::refused($messenger(['limit' => 0]), $contend, 'messenger.limit allows')],
	'messenger.wake' => [
		'doctrine://' => Row::applied([], $shop(['messenger' => ['min_delay' => 30]], function ($shop) {
			$shop->service(Client::class)->lock('a', 600.0, false)->acquire();
			$shop->queue(new Work(), new LockStamp('a'));
			$shop->consume();
			$isSnoozed = stripos($shop->column('SELECT headers FROM messenger_messages')[0], 'redislock') !== false;
			return [$isSnoozed, $shop->service(Audit::class)->findings()];
		}), [true, []]),
		'another transport' => Row::applied(
			['framework' => ['messenger' => ['transports' => ['far' => 'other://']]]],
			$warmUp,
			null,
		),
	],

	'?prefix' => [
		'a resource' => Row::applied($ofDsn, $keys($lock, 'own:a')),
		'redislock.dsn' => Row::applied($set(['dsn' => '{dsn}?prefix=own:'] + $plainDsn), $keys($lock, 'own:a')),
		'redislock.dsn and the same setting' => Row::applied($twice, $keys($lock, 'own:a')),
		'redislock.dsn beside the setting' => Row::reported($inBundleDsn, $lock, 'option prefix in redislock.dsn'),
	],
	'?initial_ttl' => ['a resource' => Row::applied($ofDsn, $initialTtl('own:a'), 40)],
	'?max_wait' => [
		'a resource' => Row::refused($ofDsn, $waitForever, 'held by another owner'),
		'one DSN for both' => Row::applied(
			$set(['dsn' => '{dsn}?max_wait=1'] + $plainDsn, '{dsn}?max_wait=1'),
			$keys($lock, 'redislock:a'),
		),
	],
	'?confirm_release' => ['a resource' => $ifExtension(Row::applied($ofDsn, $missesLoss('own:a')))],
	'?read_timeout' => ['a resource' => $ifExtension(
		Row::applied($set($connection + $plainDsn, '{dsn}?read_timeout=5'), $client('timeout'), '5'),
	)],
];

foreach ($connection as $name => $seconds) {
	$table[$name] = array_map($ifExtension, [
		'the store' => Row::applied($set($all), $client($name), "$seconds"),
		'an own DSN' => Row::applied($set($connection + $plainDsn, '{dsn}'), $client($name), "$seconds"),
		'an own DSN, shorter' => Row::reported($short, $lock, "redislock.$name does not apply"),
		'an own client' => Row::reported($set($all) + $ownClient('{url}'), $lock, "redislock.$name does not apply"),
		'doctor' => Row::applied($set($all), fn ($in) => json_decode($timeouts($in), true)[$name], (float) $seconds),
	]);
}
$table['timeout'] += array_map($ifExtension, [
	'an own DSN in a stall' => Row::applied($set($connection + $plainDsn, '{dsn}'), $stall),
	'an own DSN and php.ini' =>
		Row::applied($set($connection + $plainDsn, '{dsn}'), $with('timeout', '3', $client('timeout')), '3'),
	'an own DSN with a shorter one' =>
		Row::applied($set($connection + $plainDsn, '{dsn}?timeout=3'), $client('timeout'), '3'),
	'an own DSN, above the maximum' =>
		Row::applied($set(['timeout' => 7200] + $plainDsn, '{dsn}'), $client('timeout'), '3600'),
	'an own DSN, and the defaults' => Row::applied($set($defaults + $plainDsn, '{dsn}'), $client('timeout'), '1'),
	'an own DSN with a read_timeout' => Row::applied($hasty('{dsn}?read_timeout=5'), $client('timeout'), '1'),
	'an own DSN with a read_write_timeout' =>
		Row::applied($hasty('{dsn}?read_write_timeout=0'), $client('timeout'), '1'),
	'run' => Row::found($set(['timeout' => 20]) + $ownClient('{url}', ''), 'timeout does not apply', $run),
	'doctor, if unset' => Row::applied([], $timeouts, null),
	'doctor, with an own client' => Row::applied(
		$ownClient('{url}', '', 2.0, 40.0),
		$timeouts,
		'{"timeout":40.0,"connect_timeout":2.0,"retry_for":10.0}',
	),
]);
$table['connect_timeout']['an own DSN without a timeout'] =
	Row::reported($set(['connect_timeout' => 7], '{dsn}'), $lock, 'connect_timeout does not apply');
$table['retry_for']['an own DSN and php.ini'] = $ifExtension(
	Row::applied($set($connection + $plainDsn, '{dsn}'), $with('retry_for', '0', $client('retry_for')), '0'),
);
foreach (['initial_ttl', 'max_wait', 'hand_over'] as $name) {
	$table[$name] += [
		'an own DSN' => Row::reported($set($all, '{dsn}'), $lock, "$name does not apply"),
		'a client as the resource' => Row::reported($set($all, Client::class), $lock, "$name does not apply"),
		'another store' => Row::reported($unused, null, "$name is ignored"),
	];
}
foreach (['initial_ttl', 'max_wait', 'confirm_release'] as $name) {
	$table["?$name"]['redislock.dsn'] = Row::reported($inBundleDsn, $lock, "option $name in redislock.dsn");
}

// Symfony's options are translated for the extension. Those that only tune Symfony's own client mean nothing here.
$translations = [
	'host' => ['host[b:1]&cluster=1', '?seed=b:1'],
	'auth' => ['auth=secret', ':secret@'],
	'dbindex' => ['dbindex=3', '?db=3'],
	'ssl' => ['ssl[cafile]=ca', 'rediss://a?cafile=ca'],
	'timeout' => ['timeout=3', '?timeout=3'],
	'cluster' => ['cluster=1&host[b:1]', '?seed=b:1'],
	'redis_cluster' => ['redis_cluster=1&host[b:1]', '?seed=b:1'],
	'sentinel' => ['sentinel=main', '?sentinel=main'],
	'redis_sentinel' => ['redis_sentinel=main', '?sentinel=main'],
	'sentinel_master' => ['sentinel_master=main', '?sentinel=main'],
];
$translate = fn (string $query) => Dsn::parse("redislock://a?$query")->servers[0];
foreach ($translations as $name => [$query, $part]) {
	$table["?$name"]['any DSN'] = Row::applied([], fn () => str_contains($translate($query), $part));
}
$table['?host']['without a role'] = Row::refused([], fn () => $translate('host[b:1]'), 'several hosts');
$table['?ssl']['unsupported'] = Row::refused([], fn () => $translate('ssl[ciphers]=x'), 'is not supported');
$tuning = [
	'class', 'failover', 'lazy', 'persistent', 'persistent_id', 'retry_interval', 'tcp_keepalive',
	'cluster_command_timeout', 'cluster_relay_context',
];
foreach ($tuning as $name) {
	$table["?$name"]["only tunes Symfony's client"] = Row::applied([], fn () => $translate("$name=1"), 'redis://a');
}

foreach ($options as $name => [$arguments, $job]) {
	$paths = ['a worker' => [[], true], 'a synchronous message' => [[], false], 'a batch' => [$batch, true]];
	// Only a worker retries, and the rows of renewFor take seconds.
	$paths = in_array($name, ['keepForRetry', 'renewFor'], true) ? array_slice($paths, 0, 1) : $paths;
	$stamp = new LockStamp('a', ...$arguments);
	foreach ($paths as $path => $how) {
		$effect = fn (Job $job, ?LockStamp $stamp) => fn ($scene) => $effects[$name]($scene, $job, $stamp, $how[1]);
		$table["Locked($name)"][$path] = Row::applied($how[0], $effect($job, null));
		$table["LockStamp($name)"][$path] = Row::applied($how[0], $effect(new Job(), $stamp));
	}
}
$table['Locked(fenceWrites)'] = [
	'a message' => Row::applied([], $shop([], $staleWrite(null)), $stale),
	'no Doctrine' => Row::refused([], $handle(new Guarded()), 'DoctrineBundle'),
	'an attribute that opts out' => Row::applied($known(OptingOut::class), $handle(new OptingOut()), null),
	'a handler of a locked message' => Row::refused(
		['services' => ['other' => $service(DemandingHandler::class, 'messenger.message_handler')]],
		$warmUp,
		'DemandingHandler has no effect',
	),
];
$table['LockStamp(fenceWrites)'] = [
	'a message' => Row::applied([], $shop([], $staleWrite(Shop::stamp())), $stale),
	'no Doctrine' => Row::refused([], $handle(new Job(), Shop::stamp()), 'DoctrineBundle'),
	'a stamp that repeats the options and opts out' =>
		Row::applied([], $handle(new Guarded(), new LockStamp('a', 9.0, null, true, 9.0, 1.0, true, false)), null),
];
$late = function (LockStamp $stamp, bool $inWorker = true) {
	$job = new Simple();
	$job->lateStamp = $stamp;
	return function (Scene $scene) use ($job, $inWorker) {
		$scene->handle($job, null, function (MessageLock $lock) use (&$name) {
			$name = $lock->name;
		}, $inWorker);
		return $name;
	};
};
foreach (['ttl', 'keepForRetry', 'renewFor', 'minHold', 'dropIfHeld', 'fenceWrites'] as $name) {
	$text = "option $name is ignored";
	$table["Locked($name)"]['a nearer attribute'] =
		Row::reported($known(Overriding::class), $handle(new Overriding()), $text);
	$table["Locked($name)"]['a stamp'] = Row::logged([], $handle(new Guarded(), new LockStamp('a')), $text);
}
foreach (array_slice($options, 1) + ['fenceWrites' => [['fenceWrites' => true]]] as $name => [$arguments]) {
	$table["LockStamp($name)"]['a late middleware'] =
		Row::refused($tenancy(), $late(new LockStamp('a', ...$arguments)), 'is already locked');
}
$brief = new #[Locked('a', ttl: 5.0)] class () extends Job {
};
$table['Locked(ttl)']['a stamp that gets a longer TTL'] = Row::applied([], $handle($brief, new LockStamp('a')), null);
$table['LockStamp(fenceWrites)']['a second stamp'] =
	Row::logged([], $handle(new Job(), Shop::stamp('a'), new LockStamp('a')), 'option fenceWrites is ignored');
$table['LockStamp(name)'] += [
	'two stamps' => Row::logged([], $handle(new Job(), new LockStamp('a'), new LockStamp('b')), 'only the last'),
	'a second stamp that adds a tenant' =>
		Row::applied([], $handle(new Job(), new LockStamp('a'), new LockStamp('tenant:a')), null),
	'a late middleware' => Row::refused($tenancy(), $late(new LockStamp('tenant')), 'is already locked'),
	'a late middleware that changes nothing' => Row::applied($tenancy(), $late(new LockStamp('a')), 'a'),
	'a late middleware, synchronously' => Row::applied($tenancy(), $late(new LockStamp('tenant'), false), 'tenant'),
	'an early middleware' =>
		Row::applied($tenancy('redislock.messenger_middleware'), $late(new LockStamp('tenant')), 'tenant'),
];
$misplaced = fn (array $services, string $place) =>
	Row::refused(['services' => $services], $warmUp, "$place has no effect");
$lockedCommand = ['services' => [
	'other' => $service(LockedCommand::class)->addTag('console.command', ['command' => 'locked']),
]];
$unimported = fn (Job $job, string $type) =>
	Row::refused($known($job::class), $warmUp, "$type is ignored, because its file has no use statement");
$table['Locked(name)'] += [
	'LockedMessage' => Row::refused($known(NamedTwice::class), $warmUp, 'lockName() names the lock'),
	'no use statement' => Row::refused($known(Unimported::class), $warmUp, 'no use statement'),
	'no use statement in an unknown class' => Row::refused([], $send(new Unimported()), 'no use statement'),
	'no use statement in a queued message' => Row::refused([], $handle(new Unimported()), 'no use statement'),
	'no use statement on a controller' => $misplaced(
		['other' => $service(UnimportedController::class, 'controller.service_arguments')],
		'show()',
	),
	'no use statement on a command' => $misplaced(
		['other' => $service(UnimportedCommand::class)->addTag('console.command', ['command' => 'locked'])],
		'UnimportedCommand',
	),
	'no use statement in a parent' => $unimported(new WithParent(), UnimportedParent::class),
	'no use statement in a trait' => $unimported(new WithTrait(), UnimportedTrait::class),
	'no use statement in an interface' => $unimported(new WithInterface(), UnimportedInterface::class),
	'no use statement beside a locked interface' => $unimported(new UnimportedChild(), UnimportedChild::class),
	'two interfaces' => Row::refused($known(Order::class), $warmUp, 'does not take the lock'),
	'a message for another application' => Row::applied($known(Outgoing::class), $warmUp, null),
	'such a message inside another' => Row::applied(
		['services' => $known(Shipment::class)['services'] + $known(Reminder::class)['services']],
		$warmUp,
		null,
	),
	'a handler that repeats it' => Row::applied(
		['services' => ['other' => $service(RepeatingHandler::class, 'messenger.message_handler')]],
		$warmUp,
		null,
	),
	'a handler' => Row::refused(['services' => ['other' => $service(Service::class)
		->addTag('messenger.message_handler', ['handles' => Job::class])]], $warmUp, 'would run without a lock'),
	'a command' => $misplaced($lockedCommand['services'], 'LockedCommand'),
	'an invokable command' => !class_exists(InvokableCommand::class) ? null : $misplaced(
		['other' => $service(Service::class)->addTag('console.command', ['command' => 'locked|l'])],
		'Service',
	),
	'a task' => $misplaced(['other' => $service(Service::class)
		->addTag('scheduler.task', ['trigger' => 'every', 'frequency' => 60, 'schedule' => 'default'])], 'Service'),
	'a listener' => $misplaced(['other' => $service(Service::class)
		->addTag('kernel.event_listener', ['event' => 'paid'])], 'Service'),
	'a controller' => $misplaced(['other' => $service(Controller::class, 'controller.service_arguments')], 'show()'),
	'another service' => $misplaced([
		'other' => $service(Service::class)->setAutowired(true),
		'user' => new Definition('ArrayObject', [[new Reference('other')]]),
	], 'Service'),
];

$lasting = new #[Locked('a', keepForRetry: true)] class () extends Job {
};
$receiveAndSend = function (Scene $scene) {
	$scene->handle(new Overriding());
	$scene->handle(new Overriding(), inWorker: false);
};
// A message that is already queued runs as it was sent. Its sender is refused.
$table['Locked(ttl)'] += [
	'the sender of a nearer attribute' => Row::refused([], $send(new Overriding()), 'option ttl is ignored'),
	'a class that a worker has received before' => Row::refused([], $receiveAndSend, 'option ttl is ignored'),
	'the sender of an attribute that opts out' => Row::applied($known(OptingOut::class), $send(new OptingOut()), null),
];
$table['Locked(keepForRetry)']['the sender of a stamp'] =
	Row::refused([], $send($lasting, new LockStamp('a')), 'Repeat keepForRetry in the stamp');
$table['LockStamp(ttl)']['the sender of a second stamp'] =
	Row::refused([], $send(new Job(), Shop::stamp('a'), new LockStamp('a')), 'option ttl is ignored');
$table['LockStamp(name)']['the sender of two stamps'] =
	Row::refused([], $send(new Job(), new LockStamp('a'), new LockStamp('b')), 'only the last');

if (!class_exists(Checkpoint::class)) {
	$withoutTask = fn (?Row $row) => in_array($row?->action, [$task, $tracedTask, $lastingTask], true) ? null : $row;
	$table['task_lease'] = array_map($withoutTask, $table['task_lease']);
}

return $table;
