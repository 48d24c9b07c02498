<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\DependencyInjection;

use Composer\Autoload\ClassLoader;
use PHPUnit\Framework\TestCase;
use RedisLock\Tests\Support\Php;
use ReflectionClass;
use Symfony\Component\Messenger\Bridge\Doctrine\EventListener\PostgreSqlNotifyOnIdleListener;

/** The get_notify_timeout that a doctrine:// transport is given. WakeTest shows its effect on real workers. */
final class DelayedIntervalTest extends TestCase
{
	/** Prints the option for each case, first on the installed Messenger, and then with the listener of Messenger 8.1. */
	private const CODE = <<<'CODE'
		use Symfony\Component\Messenger\Transport as T;

		[, $autoload, $listener, $cases] = $argv;
		require $autoload;
		class Recorder implements T\TransportFactoryInterface {
			public $seen = [];
			function supports(string $dsn, array $options): bool { return true; }
			function createTransport(string $dsn, array $options, $serializer): T\TransportInterface {
				$this->seen[] = $options['get_notify_timeout'] ?? null;
				return new T\InMemory\InMemoryTransport();
			}
		}
		foreach ([false, true] as $needsListener) {
			if ($needsListener && !class_exists($listener)) {
				class_alias(Recorder::class, $listener);
			}
			$factory = new RedisLock\Symfony\Requeueing\DoctrineTransportFactory($recorder = new Recorder());
			foreach (json_decode($cases, true) as [$query, $options]) {
				$factory->createTransport("doctrine://default?$query", $options, new T\Serialization\PhpSerializer());
			}
			$results[] = $recorder->seen;
		}
		echo json_encode($results);
		CODE;

	public function testItFollowsTheIntervalOnlySinceMessenger81(): void
	{
		// The query of the DSN, the options, and the timeout before and since Messenger 8.1.
		$cases = [
			['', [], null, 1000],
			['', ['check_delayed_interval' => 200], null, 200],
			['check_delayed_interval=300', ['check_delayed_interval' => 200], null, 300],
			['check_delayed_interval=0', [], null, null],
			['check_delayed_interval=900000', [], null, null],
			['', ['get_notify_timeout' => 0], 0, 0],
		];
		$autoload = dirname((new ReflectionClass(ClassLoader::class))->getFileName(), 2) . '/autoload.php';
		$listener = PostgreSqlNotifyOnIdleListener::class;
		$command = [
			...Php::command(),
			'-r', self::CODE, $autoload, $listener, json_encode($cases),
		];
		$expected = [array_column($cases, class_exists($listener) ? 3 : 2), array_column($cases, 3)];
		$output = shell_exec(implode(' ', array_map(escapeshellarg(...), $command)) . ' 2>&1');
		$this->assertSame(json_encode($expected), $output);
	}
}
