<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Testing;

use Illuminate\Log\Events\MessageLogged;
use Illuminate\Queue\Events\JobAttempted;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Events\JobProcessed;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Events\JobTimedOut;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Log;
use Mockery;
use PHPUnit\Framework\Attributes\TestWith;
use Psr\Log\AbstractLogger;
use Psr\Log\LoggerInterface;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use ReflectionProperty;
use RuntimeException;
use stdClass;

/** An application's own tests pretend to be in production, and replace the logger. */
final class ApplicationTestsTest extends ApplicationTestCase
{
	private string $appEnv = 'testing';

	protected function environment(): array
	{
		return parent::environment() + ['APP_ENV' => $this->appEnv, 'CACHE_STORE' => 'array'];
	}

	#[TestWith(['binding'])]
	#[TestWith(['detectEnvironment'])]
	#[TestWith(['boot'])]
	public function testATestThatPretendsToBeInProductionRunsAFencedJob(string $way): void
	{
		$this->appEnv = 'production';
		match ($way) {
			'binding' => $this->app['env'] = 'production',
			'detectEnvironment' => $this->app->detectEnvironment(fn () => 'production'),
			'boot' => $this->refreshApplication(),
		};
		$this->assertTrue($this->app->isProduction());
		$this->assertSame('ran', (new Fenced('a'))->handle(new stdClass(), fn () => 'ran'));
	}

	#[TestWith(['testing', 'ran'])]
	#[TestWith(['production', 'LogicException'])]
	public function testWithoutPhpUnitItDependsOnHowTheProcessWasStarted(string $environment, string $outcome): void
	{
		$this->appEnv = $environment;
		$process = $this->phpProcess('-r', Process::EVALUATE, <<<'PHP'
			app()['env'] = 'production';
			$run = fn () => (new RedisLock\Laravel\Fenced('a'))->handle(new stdClass(), fn () => 'ran');
			echo rescue($run, fn ($problem) => $problem::class, false);
			PHP);
		$this->assertSame(0, $process->wait());
		$this->assertSame($outcome, $process->output());
	}

	#[TestWith(['shouldReceive'])]
	#[TestWith(['expects'])]
	#[TestWith(['partialMock'])]
	#[TestWith(['container'])]
	#[TestWith(['createMock'])]
	#[TestWith(['shouldReceive', 'production'])]
	public function testAMockOnlyGetsTheWarningOfTheJob(string $way, string $environment = 'testing'): void
	{
		$this->app['env'] = $environment;
		Log::clearResolvedInstance('log');
		if ($way === 'createMock') {
			Log::swap($mock = $this->createMock(LoggerInterface::class));
			$mock->expects($this->once())->method('warning');
		} else {
			match ($way) {
				'shouldReceive' => Log::shouldReceive('warning')->once(),
				'expects' => Log::expects('warning'),
				'partialMock' => Log::partialMock()->shouldReceive('warning')->once(),
				'container' => $this->instance('log', Mockery::mock(LoggerInterface::class))->expects('warning'),
			};
		}
		$this->runJobWithAReport();
	}

	public function testASpy(): void
	{
		$spy = Log::spy();
		$this->runJobWithAReport();
		$spy->shouldHaveReceived('warning')->once();
	}

	#[TestWith([true, 1])]
	#[TestWith([false, 2])]
	public function testAnotherLoggerOnlyCountsAsAFakeInATest(bool $isTest, int $count): void
	{
		if (!$isTest) {
			$this->useEnvironment('production');
			config(['cache.default' => 'redislock']);
		}
		Log::swap($logger = new class extends AbstractLogger {
			public array $lines = [];

			public function log($level, $message, array $context = []): void
			{
				$this->lines[] = $message;
			}
		});
		$this->runJobWithAReport();
		$this->assertCount($count, $logger->lines);
	}

	public function testTheRealLoggerGetsTheReport(): void
	{
		$lines = [];
		Log::listen(function (MessageLogged $line) use (&$lines): void {
			$lines[] = $line->message;
		});
		$this->runJobWithAReport();
		$this->assertStringMatchesFormat('redislock: %sfenced.wait is ignored%s|Slow', implode('|', $lines));
	}

	#[TestWith([JobProcessing::class])]
	#[TestWith([JobProcessed::class])]
	#[TestWith([JobExceptionOccurred::class])]
	#[TestWith([JobFailed::class])]
	#[TestWith([JobTimedOut::class])]
	#[TestWith([JobAttempted::class])]
	public function testATestFiresAnEventWithAnyObjectAsTheJob(string $class): void
	{
		$standIn = new class {
			public function payload(): array
			{
				return [];
			}

			public function hasFailed(): bool
			{
				return true;
			}
		};
		$exception = in_array($class, [JobFailed::class, JobExceptionOccurred::class]) ? [new RuntimeException()] : [];
		Event::listen($class, static fn () => 'alerted');
		$this->assertContains('alerted', event(new $class('redis', $standIn, ...$exception)));
	}

	private function runJobWithAReport(): void
	{
		(new ReflectionProperty(Report::class, 'made'))->setValue(null, []);
		config(['redislock.fenced.wait' => 5]);
		Fenced::writes('a')->fenceWrites(false)->handle(new stdClass(), fn () => Log::warning('Slow'));
	}
}
