<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Config\Dsn;
use RedisLock\Symfony\Config\Durations;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\App\Message\DirectJob;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Config\Definition\Processor;
use Symfony\Component\DependencyInjection\ContainerBuilder;

/** Values as people type them. */
final class SettingsTest extends TestCase
{
	private const VARIABLES = ['TEST_TTL', 'TEST_LEASE', 'TEST_EMPTY', 'TEST_DELAY', 'TEST_DSN'];

	private ?App $app = null;

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	protected function tearDown(): void
	{
		$this->app?->stop();
		foreach (self::VARIABLES as $name) {
			putenv($name);
		}
	}

	public function testTheTableOfDurations(): void
	{
		$table = require __DIR__ . '/../../../../tests/php/include/durations.inc';
		$tree = (new RedisLockSymfonyBundle())->getContainerExtension()->getConfiguration([], new ContainerBuilder());
		$process = fn ($config) => Durations::of((new Processor())->processConfiguration($tree, [$config]));
		$readers = [];
		foreach ($process([]) as $setting => $default) {
			$path = explode('.', $setting);
			$config = fn ($text) => isset($path[1]) ? [$path[0] => [$path[1] => $text]] : [$setting => $text];
			$readers[] = ["redislock.$setting", $default, fn ($text) => $process($config($text))[$setting]];
			$readers[] = ["redislock.$setting", $default, fn ($text) => Durations::read($text, $setting)];
		}
		$dsn = fn ($option, $text) => Dsn::parse("redislock://a?$option=" . rawurlencode($text));
		$readers[] = ['max_wait', null, fn ($text) => $dsn('max_wait', $text)->maxWait()];
		$readers[] = ['initial_ttl', null, fn ($text) => $dsn('initial_ttl', $text)->initialTtl()];
		$this->assertNotEmpty($process([]));
		foreach ($readers as [$name, $default, $read]) {
			foreach ($table['accepted'] as [$text, $seconds]) {
				$this->assertSame($seconds, $read($text), "$name: $text");
			}
			foreach ($table['empty'] as $text) {
				$this->assertSame($default, $read($text), $name);
			}
			foreach ($table['refused'] as $text) {
				try {
					$message = 'accepted as ' . $read($text);
				} catch (\Exception $refusal) {
					$message = $refusal->getMessage();
				}
				$this->assertStringContainsString($name, $message, $text);
			}
		}
	}

	private function app(string $ttl, string $lease, string $delay): App
	{
		foreach (array_combine(self::VARIABLES, [$ttl, $lease, '', $delay, Redis::shared()->dsn]) as $name => $value) {
			putenv("$name=$value");
		}
		$this->app?->stop();
		return $this->app = new App(Redis::shared(), ['redislock' => [
			'dsn' => '%env(TEST_DSN)%',
			'prefix' => '%env(TEST_EMPTY)%',
			'timeout' => '10s',
			'retry_for' => '%env(TEST_EMPTY)%',
			'initial_ttl' => '%env(TEST_TTL)%',
			'task_lease' => '%env(TEST_LEASE)%',
			'messenger' => [
				'ttl' => '%env(TEST_TTL)%',
				'grace' => '%env(TEST_EMPTY)%',
				'min_delay' => '%env(TEST_DELAY)%',
			],
		]]);
	}

	public function testEnvironmentVariables(): void
	{
		$app = $this->app('2h', '5m', '500ms');
		$this->assertTrue(($lock = $app->wired->locks->createLock('a', null))->acquire());
		$this->assertEqualsWithDelta(7200, (int) Redis::shared()->command('TTL', 'a'), 100);
		$this->assertSame(300.0, $app->wired->store->taskLease);
		$app->dispatch(new DirectJob('b', 'B'));
		$this->assertSame(['begin', 'end'], $app->record('B'));
		$this->assertStringContainsString('[OK]', $app->console('lint:container'));

		$this->expectExceptionMessage('redislock.task_lease must be');
		$this->app('2h', '5min', '');
	}

	#[Group('with-the-extension')]
	public function testTheToolTakesAnEmptyPrefixAndChecksTheSettings(): void
	{
		$app = $this->app('30s', '', '');
		$this->assertTrue(($lock = $app->wired->locks->createLock('a'))->acquire());
		$this->assertSame('a', json_decode($app->console('redislock', 'ls', '--held', '--json'), true)['name'] ?? null);

		$doctor = function () use ($app): string {
			try {
				return $app->console('redislock', 'doctor', '--json');
			} catch (\RuntimeException $failure) {
				return $failure->getMessage();
			}
		};
		$this->assertStringNotContainsString('"setting-invalid"', $doctor());
		putenv('TEST_TTL=40d');
		putenv('TEST_LEASE=30sec');
		putenv('TEST_DELAY=5m');
		$report = $doctor();
		foreach (['redislock failed', 'redislock.task_lease must be', 'min_delay and', 'TTL of the lock'] as $words) {
			$this->assertStringContainsString($words, $report);
		}

		putenv('TEST_DSN=');
		try {
			$servers = str_replace('redislock+', '', Redis::shared()->dsn);
			$report = $app->console('redislock', 'doctor', '--json', "--servers=$servers");
		} catch (\RuntimeException $failure) {
			$report = $failure->getMessage();
		}
		$this->assertStringContainsString('redislock.dsn is empty', $report);
		$this->assertStringContainsString('REDISLOCK_DSN=redis:', $report);
	}
}
