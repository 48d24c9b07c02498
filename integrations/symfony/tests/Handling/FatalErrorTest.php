<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Composer\Autoload\ClassLoader;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\Php;
use ReflectionClass;

/** PHP calls no destructor after a fatal error. */
final class FatalErrorTest extends TestCase
{
	private const AUTO = ['auto lock', 'auto read', 'auto plain', 'auto both', 'previous auto both', 'auto:semaphore'];
	private const KEPT = ['kept lock', 'kept read', 'kept plain', 'kept both', 'previous kept both', 'kept:semaphore'];
	private const LIMIT = 'ini_set("memory_limit", (string) (memory_get_usage(true) + (4 << 20)));';

	public static function ends(): array
	{
		return [
			'memory' => [self::LIMIT . 'str_repeat("x", 1 << 27);', 'Allowed memory size'],
			'exit' => ['exit("the end");', 'the end'],
		] + (getenv('TEST_LONG') ? ['time' => ['set_time_limit(1); while (true);', 'Maximum execution time']] : []);
	}

	#[DataProvider('ends')]
	public function testOnlyLocksWithAutoReleaseAreReleased(string $end, string $message): void
	{
		$output = $this->play($end);
		$this->assertStringContainsString($message, $output);
		$this->assertStringContainsString('at shutdown: true', $output);
		Eventually::true('they are released', fn () => self::held(self::AUTO) === []);
		$this->assertSame(self::KEPT, self::held(self::KEPT));
		if ($message !== 'the end') {
			// No destructor has run for the locks that were handed over.
			$this->assertSame(['kept key', 'handed over'], self::held(['kept key', 'handed over']));
		}
	}

	#[Group('with-the-extension')]
	public function testTheFactorysLocksNeedNoShutdownFunction(): void
	{
		$output = $this->play('register_shutdown_function(fn () => exit);' . self::LIMIT . '(function () use ($ours) {
			echo json_encode(["local" => ($lock = $ours->createLock("local"))->acquireWithin(30)]);
			for ($a = [];; $a = [$a]);
		})();');
		$this->assertMatchesRegularExpression('/"local":true.*Allowed memory size/s', $output);
		Eventually::true('they are released', fn () => self::held(['auto lock', 'auto read', 'local']) === []);
		$this->assertSame([...self::KEPT, 'kept key'], self::held([...self::KEPT, 'kept key']));
	}

	/** @return string what the process has printed since its forked child ended and released nothing */
	private function play(string $end): string
	{
		Redis::shared()->command('FLUSHALL');
		$names = implode(',', [...self::AUTO, ...self::KEPT, 'kept key']);
		$process = proc_open([
			...Php::command(), '-d', 'log_errors=1',
			__DIR__ . '/../Fatal/scene.php',
			dirname((string) (new ReflectionClass(ClassLoader::class))->getFileName(), 2) . '/autoload.php',
			substr(Redis::shared()->symfonyDsn(), strlen('redis://')), $names, $end,
		], [['file', '/dev/null', 'r'], ['pipe', 'w'], ['redirect', 1]], $pipes);
		$output = stream_get_contents($pipes[1]);
		proc_close($process);
		$this->assertStringContainsString("\nheld: $names\n", $output);
		return explode("\nheld: $names\n", $output)[1];
	}

	private static function held(array $names): array
	{
		return array_values(array_filter($names, fn ($name) => Redis::shared()->command('EXISTS', $name) === '1'));
	}
}
