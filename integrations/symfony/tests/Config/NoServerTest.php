<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\RedisLockError;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Doctor\ServerCheck;
use RedisLock\Symfony\Tests\App\Message\DirectJob;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Symfony\Tests\Support\Folder;
use RuntimeException;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Yaml\Yaml;

/** A machine has lost its DSN, and php.ini names no server. */
final class NoServerTest extends TestCase
{
	private App $app;

	private function start(?string $dsn = '%env(TEST_DSN)%', string $lock = 'redislock'): void
	{
		putenv('TEST_DSN=');
		$this->app = new App(Redis::shared(), ['redislock' => ['dsn' => $dsn], 'lock' => $lock]);
	}

	private function doctor(): string
	{
		try {
			return $this->app->console('redislock', 'doctor');
		} catch (RuntimeException $failure) {
			return $failure->getMessage();
		}
	}

	protected function tearDown(): void
	{
		$this->app->stop();
		putenv('TEST_DSN');
		putenv('REDISLOCK_PREFIX');
	}

	public function testTheApplicationIsBuiltAndOnlyALockIsRefused(): void
	{
		$this->start();
		$this->assertStringContainsString('[OK]', $this->app->console('lint:container'));
		$this->assertStringContainsString('[OK]', $this->app->console('cache:warmup', '--no-optional-warmers'));
		$lock = $this->app->wired->locks->createLock('a');
		// Not a LockAcquiringException, which a program may catch to go on without its lock.
		$this->expectException(RedisLockError::class);
		$lock->acquire();
	}

	public function testAMessageStaysInItsQueue(): void
	{
		$this->start();
		$this->app->dispatch(new DirectJob('a', 'A'), [new TransportNamesStamp('async')]);
		$worker = $this->app->worker();
		$this->assertNotSame(0, $worker->wait());
		$this->assertStringContainsString('REDISLOCK_DSN=redis:', $worker->output());
		$this->assertSame([1, []], [$this->app->queued(), $this->app->record('A')]);

		putenv('TEST_DSN=' . Redis::shared()->dsn);
		$this->app->console('messenger:consume', 'async', '--limit=1');
		$this->assertSame(['begin', 'end'], $this->app->record('A'));
	}

	public function testAWorkerDoesNotStartWithARefusedPrefix(): void
	{
		$this->start(Redis::shared()->dsn);
		$this->app->dispatch(new DirectJob('a', 'A'), [new TransportNamesStamp('async')]);
		putenv('REDISLOCK_PREFIX="shop:"');
		$worker = $this->app->worker();
		$this->assertNotSame(0, $worker->wait());
		$this->assertMatchesRegularExpression('/does not start.*REDISLOCK_PREFIX/s', $worker->output());
		$this->assertSame([1, []], [$this->app->queued(), $this->app->record('A')]);
		$this->assertStringContainsString('problem  prefix-variable', $this->doctor());
	}

	/**
	 * @param array<string, mixed> $client the definition of the Client service, if the application has its own
	 * @param array<string, mixed> $settings of the bundle
	 */
	private function queueForATenant(array $client, array $settings = []): void
	{
		$listener = ['event' => WorkerMessageReceivedEvent::class, 'method' => 'enter'];
		$tenant = ['class' => TenantOfWorker::class, 'tags' => [['name' => 'kernel.event_listener'] + $listener]];
		$services = ['tenant' => $tenant + ['autoconfigure' => true]] + array_filter([Client::class => $client]);
		$file = Folder::make('services') . '/services.yaml';
		$dsn = str_replace('redislock+', '', Redis::shared()->dsn);
		file_put_contents($file, str_replace('SERVER', $dsn, Yaml::dump(['services' => $services], 9)));
		Redis::shared()->command('FLUSHALL');
		$this->app = new App(Redis::shared(), ['services' => $file, 'redislock' => $settings]);
		$this->app->dispatch(new DirectJob('a', 'A'), [new TransportNamesStamp('async')]);
	}

	#[TestWith([['$prefix' => 'shop:'], '', 'No Redis server is set'], 'no server')]
	#[TestWith([['$prefix' => '%env(tenant:NAME)%'], '', 'No Redis server is set'], 'no server, with tenants')]
	#[TestWith([['$servers' => 'SERVER'], '"shop:"', 'REDISLOCK_PREFIX'], 'a refused prefix')]
	public function testAWorkerDoesNotStartIfAnOwnClientRefuses(array $arguments, string $prefix, string $cause): void
	{
		$this->queueForATenant(['arguments' => $arguments]);
		if ($prefix !== '') {
			putenv("REDISLOCK_PREFIX=$prefix");
		}
		$worker = $this->app->worker('--limit=1');
		$this->assertNotSame(0, $worker->wait());
		$this->assertStringContainsString($cause, $worker->output());
		$this->assertSame([1, []], [$this->app->queued(), $this->app->record('A')]);
	}

	#[TestWith([['factory' => ['@tenant', 'client'], 'arguments' => ['SERVER']], []], 'a factory')]
	#[TestWith([['arguments' => ['SERVER', '%env(tenant:NAME)%']], []], 'an own client with a variable')]
	#[TestWith([[], ['prefix' => '%env(tenant:NAME)%']], "the bundle's client with a variable")]
	public function testTheCheckDoesNotFreezeAClientThatDependsOnTheTenant(array $client, array $settings): void
	{
		$this->queueForATenant($client, $settings);
		$this->app->console('messenger:consume', 'async', '--limit=1');
		$this->assertSame(['begin', 'end'], $this->app->record('A'));
		$keys = static fn (string $tenant) => Redis::shared()->command('KEYS', "*$tenant:job:a*");
		$this->assertNotSame('', $keys('acme'));
		$this->assertSame('', $keys('central'));
	}

	public function testDoctorNamesTheMissingDsn(): void
	{
		$this->start();
		$report = $this->doctor();
		$this->assertStringContainsString('problem  no-address  redislock.dsn is empty', $report);
		$this->assertStringContainsString('1 problem,', $report);
	}

	public function testDoctorChecksTheServerOfAResourceWithItsOwnDsn(): void
	{
		$this->start(null, Redis::shared()->dsn);
		$this->assertMatchesRegularExpression('/checked +\S+redis\.sock/', $this->doctor());

		// This application also asks for the bundle's own store, so the rest is about one that does not.
		$resources = new Settings([Redis::shared()->dsn]);
		$wiring = new Wiring($resources, false, false, false, false, true, [], false, false, ['servers', 'prefix']);
		$check = new ServerCheck(new Settings([]), $wiring, static fn (): Client => new Client());
		$check->onWorkerStart();
		$this->assertSame([], $check->findings());
	}
}
