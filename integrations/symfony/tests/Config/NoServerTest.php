<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config;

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

	/** @param array<string, array<string, mixed>> $services */
	private function startWith(array $services): void
	{
		$file = Folder::make('services') . '/services.yaml';
		file_put_contents($file, Yaml::dump(['services' => $services], 4));
		$this->app = new App(Redis::shared(), ['services' => $file]);
		$this->app->dispatch(new DirectJob('a', 'A'), [new TransportNamesStamp('async')]);
	}

	public function testAWorkerDoesNotStartIfAnOwnClientHasNoServer(): void
	{
		$this->startWith([Client::class => ['arguments' => ['$prefix' => 'shop:']]]);
		$worker = $this->app->worker();
		$this->assertNotSame(0, $worker->wait());
		$this->assertStringContainsString('No Redis server is set', $worker->output());
		$this->assertSame([1, []], [$this->app->queued(), $this->app->record('A')]);
	}

	public function testTheCheckDoesNotFreezeAClientThatDependsOnTheTenant(): void
	{
		$dsn = str_replace('redislock+', '', Redis::shared()->dsn);
		$listener = ['event' => WorkerMessageReceivedEvent::class, 'method' => 'enter'];
		$this->startWith([
			TenantOfWorker::class => ['tags' => [['name' => 'kernel.event_listener'] + $listener]],
			Client::class => ['factory' => ['@' . TenantOfWorker::class, 'client'], 'arguments' => [$dsn]],
		]);
		$this->app->console('messenger:consume', 'async', '--limit=1');
		$fence = static fn (string $prefix) => (new Client($dsn, $prefix))->inspect('job:a')['fence'];
		$this->assertSame(['begin', 'end'], $this->app->record('A'));
		$this->assertNotNull($fence('acme:'));
		$this->assertNull($fence('central:'));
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
		$wiring = new Wiring($resources, false, false, false, true, [], false, false, false);
		$check = new ServerCheck(new Settings([]), $wiring, static fn (): Client => new Client());
		$check->refuseWorker();
		$this->assertSame([], $check->findings());
	}
}
