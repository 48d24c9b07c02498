<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use Illuminate\Cache\Limiters\ConcurrencyLimiter;
use Illuminate\Support\Facades\Cache;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Tests\Support\Php;

/** PHP runs no finally block after exit() or a fatal error. */
final class FatalErrorTest extends ApplicationTestCase
{
	private const SCENE = <<<'CODE'
		use Illuminate\Support\Facades\Cache;

		$kept = Cache::lock('kept', 300);
		$kept->get(fn () => null);
		$kept->get();
		Cache::lock('handed on', 300)->block(1);
		$reused = Cache::lock('reused', 300);
		$reused->get();
		$reused->release();
		$scopes = [
			fn ($next) => $reused->get($next),
			fn ($next) => Cache::lock('get', 300)->get($next),
			fn ($next) => Cache::lock('block')->block(1, $next),
			fn ($next) => Cache::lock('owner', 300, 'me')->get($next),
			fn ($next) => (new Illuminate\Queue\Middleware\WithoutOverlapping('job'))->shared()->withPrefix('')
				->handle(new stdClass(), $next),
		];
		if (class_exists(Illuminate\Cache\Limiters\ConcurrencyLimiter::class)) {
			$scopes[] = fn ($next) => Cache::funnel('funnel')->limit(1)->releaseAfter(300)->then($next);
			$scopes[] = fn ($next) => Cache::withoutOverlapping('overlap', $next);
		}
		$work = function () use ($argv) {
			if (pcntl_fork() === 0) {
				eval($argv[2]);
			}
			pcntl_wait($status);
			$isHeld = fn ($name) => app('redis')->connection()->exists(config('cache.prefix') . $name);
			echo "\nheld: ", implode(',', array_filter(explode(',', $argv[3]), $isHeld)), "\n";
			eval($argv[2]);
		};
		array_reduce($scopes, fn ($next, $scope) => fn () => $scope($next), $work)();
		CODE;

	public static function ends(): array
	{
		$memory = 'ini_set("memory_limit", (string) (memory_get_usage(true) + (8 << 20)));';
		$ends = [
			'memory' => ["$memory str_repeat('x', 1 << 27);", 'Allowed memory size'],
			'time' => ['set_time_limit(1); while (true);', 'Maximum execution time'],
			'exit' => ['exit("the end");', 'the end'],
		];
		return [
			'the last byte of memory' => [true, "$memory for (\$a = [];; \$a = [\$a]);", 'Allowed memory size'],
			'exit' => [true, ...$ends['exit']],
			'memory, polyfill' => [false, ...$ends['memory']],
			'exit, polyfill' => [false, ...$ends['exit']],
		] + (getenv('TEST_LONG') ? [
			'time' => [true, ...$ends['time']],
			'time, polyfill' => [false, ...$ends['time']],
		] : []);
	}

	#[DataProvider('ends')]
	public function testOnlyTheLocksOfAScopeAreReleased(bool $withExtension, string $end, string $message): void
	{
		$scoped = ['reused', 'get', 'block', 'owner', 'job'];
		if (class_exists(ConcurrencyLimiter::class)) {
			$scoped = [...$scoped, 'funnel1', 'funnel:semaphore', 'overlap'];
		}
		$names = ['kept', 'handed on', ...$scoped];
		$php = $this->php();
		$code = Process::EVALUATE;
		if (!$withExtension) {
			$php = Php::without('redislock');
			$load = var_export(dirname(__DIR__, 3) . '/session/tests/polyfill.inc', true);
			$code = "extension_loaded('redislock') && exit; require $load; $code";
		}
		$command = [...$php, '-r', $code, self::SCENE, $end, implode(',', $names)];
		$process = new Process($command, $_SERVER['TEST_APPLICATION'], $this->environment() + getenv());
		$process->wait();

		// The forked child has ended in the same way, and released nothing.
		[, $after] = explode("\nheld: " . implode(',', $names) . "\n", $process->output()) + [1 => ''];
		$this->assertStringContainsString($message, $after, $process->output());
		if (!$withExtension && $message === 'Allowed memory size') {
			// PHP has freed these objects before the polyfill's shutdown function.
			$names = array_diff($names, ['job', 'funnel1', 'funnel:semaphore']);
			$scoped = array_intersect($scoped, $names);
		}
		$isHeld = fn ($name) => $this->redis()->exists($this->key($name));
		// The extension does not wait for the answers.
		$this->until(fn () => array_filter($scoped, $isHeld) === []);
		$this->assertSame(['kept', 'handed on'], array_filter($names, $isHeld));
	}

	public function testARefusedCallbackLeavesTheObjectItsEarlierLock(): void
	{
		$lock = Cache::lock('extended', 1);
		// A grant that arrives after its lease throws.
		$this->until(fn () => rescue($lock->get(...), false, report: false));
		// As a refresh() in another process, but also right if the second has passed.
		$this->redis()->setex($this->key('extended'), 300, $lock->owner());
		$this->until(fn () => $lock->remaining() === 0.0);
		$this->assertFalse($lock->get(fn () => true));
		$lock->release();
		$this->assertSame(0, $this->redis()->exists($this->key('extended')));
	}
}
