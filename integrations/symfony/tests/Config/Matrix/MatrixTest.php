<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config\Matrix;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Config\Dsn;
use RedisLock\Symfony\Config\RedisDsn;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Redis;
use ReflectionClassConstant;
use ReflectionMethod;
use Symfony\Component\Config\Definition\ArrayNode;
use Symfony\Component\Config\Definition\NodeInterface;
use Symfony\Component\Config\Definition\PrototypedArrayNode;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Throwable;

/** Whatever a user asks for is applied, refused or reported. The rows are in table.php. */
final class MatrixTest extends TestCase
{
	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
		Scene::forgetReports();
	}

	protected function tearDown(): void
	{
		Scene::forgetReports();
		unset($_ENV['MATRIX']);
		array_map(ini_restore(...), ['redislock.timeout', 'redislock.retry_for', 'redislock.persistent']);
	}

	public static function rows(): iterable
	{
		foreach (self::table() as $subject => $paths) {
			foreach (array_keys(array_filter($paths)) as $path) {
				yield "$subject: $path" => [$subject, $path];
			}
		}
	}

	#[DataProvider('rows')]
	public function testRow(string $subject, string $path): void
	{
		$row = self::table()[$subject][$path];
		if ($row->outcome === 'refused') {
			$this->assertStringContainsString($row->expected, self::refusal($row));
			return;
		}
		$scene = new Scene($row->config);
		// Cron must not send mail for a command that takes no lock.
		$scene->command('app:anything');
		$this->assertSame([], $scene->logged());
		$result = ($row->action)($scene);
		if ($row->outcome === 'applied') {
			$this->assertSame($row->expected, $result);
			$scene->command('messenger:consume');
			$this->assertSame([[], []], [$scene->logged(), preg_grep('/^\S+ warning /', $scene->findings())]);
			return;
		}
		($row->action)($scene);
		$count = static fn (array $lines): int => substr_count(implode("\n", $lines), $row->expected);
		$this->assertSame((int) ($row->outcome !== 'found'), $count($scene->logged()), implode("\n", $scene->logged()));
		$this->assertSame((int) $row->isFinding, $count($scene->findings()), implode("\n", $scene->findings()));
	}

	/** @return iterable<string, array{string, string, string}> */
	public static function remedies(): iterable
	{
		$switch = 'switch framework.lock to redislock with migrate_from';
		$remedies = [
			'a new store' => ['task_lease', 'another store', $switch],
			'the end of a switch' => ['task_lease', 'migrate_from', 'Keep migrate_from until'],
			'a single store' => ['task_lease', 'a combined store', 'stop the old workers before'],
			'a store for a DSN' => ['hand_over', 'an own DSN', "the resource's current servers and prefix"],
			'a store for a client' => ['max_wait', 'a client as the resource', 'pass it the same Client'],
			'a switch' => ['messenger.enabled', 'a variable', 'Write true in the configuration to keep these locks'],
		];
		// A row is null if it does not apply to the installed packages.
		yield from array_filter($remedies, static fn (array $one): bool => self::table()[$one[0]][$one[1]] !== null);
		if (extension_loaded('redislock')) {
			yield 'the servers' => ['dsn', 'an own client', "Set redislock.dsn to the client's servers"];
			yield 'the recorded IDs' => ['fence_by_prefix', 'an own client', 'Let that work finish first'];
		}
	}

	#[DataProvider('remedies')]
	public function testARemedyKeepsTheLocksOfRunningWorkers(string $subject, string $path, string $remedy): void
	{
		$row = self::table()[$subject][$path];
		($row->action)($scene = new Scene($row->config));
		$this->assertStringContainsString($remedy, implode("\n", $scene->logged()));
	}

	#[Group('with-the-extension')]
	public function testANewPrefixOnlyWarnsOfTheRecordedIdsIfTheyDependOnIt(): void
	{
		$remedy = static fn (Row $row): string
			=> implode(preg_grep('/^prefix-differs /', (new Scene($row->config))->findings()));
		$this->assertStringEndsWith('is active.', $remedy(self::table()['prefix']['an own client']));
		$byPrefix = self::table()['fence_by_prefix']['an own client'];
		$this->assertStringContainsString('would run again', $remedy($byPrefix));
	}

	public function testThePrefixStaysInADsnThatAResourceShares(): void
	{
		$dsn = '{dsn}?prefix=own:';
		foreach (['redislock' => 'Remove the option from the DSN', $dsn => 'its own copy'] as $resource => $remedy) {
			$settings = ['dsn' => $dsn, 'prefix' => 'shop:'];
			$scene = new Scene(['redislock' => $settings, 'framework' => ['lock' => $resource]]);
			$this->assertStringContainsString($remedy, implode(preg_grep('/option prefix in/', $scene->findings())));
		}
	}

	public function testALateStampIsNotSaidToReplaceTheAttribute(): void
	{
		$scene = new Scene(self::table()['LockStamp(name)']['a late middleware']->config);
		$job = new #[Locked('a', minHold: 50.0)] class () extends Job {
		};
		$job->lateStamp = new LockStamp('a');
		$scene->handle($job);
		$this->assertSame([0, 1], [Scene::ttl('a'), count($scene->requeued())], 'it has not run, so it has no minHold');
		$this->assertSame([], $scene->logged());
		$this->assertStringContainsString('is already locked', $scene->failure->getMessage());
	}

	#[Group('scheduler')]
	public function testAnIgnoredTaskLeaseIsReportedOnlyWithItsCause(): void
	{
		foreach (['autoRelease: false', 'migrate_from'] as $path) {
			Redis::shared()->command('FLUSHALL');
			$row = self::table()['task_lease'][$path];
			($row->action)($scene = new Scene($row->config));
			$this->assertCount(1, $scene->logged(), implode("\n", $scene->logged()));
		}
	}

	public function testACheckThatCrashesIsAFindingButFailsNoCommand(): void
	{
		$scene = new Scene([
			'redislock' => ['dsn' => '{dsn}?max_wait=soon'],
			'services' => [Overriding::class => (new Definition(Overriding::class))->setAutowired(true)],
		]);
		$scene->command('cache:warmup');
		$this->assertStringMatchesFormat('redislock: #[Locked] on %s replaces%A', implode("\n", $scene->logged()));
		$this->assertStringMatchesFormat(
			"not-checked warning A check of the configuration has crashed with %smax_wait%s It was thrown in %s\n"
				. 'option-ignored warning %A',
			implode("\n", $scene->findings()),
		);
	}

	public function testEverythingHasARow(): void
	{
		$tree = (new RedisLockSymfonyBundle())->getContainerExtension()->getConfiguration([], new ContainerBuilder());
		$subjects = self::settings($tree->getConfigTreeBuilder()->buildTree());
		foreach ([Dsn::class, RedisDsn::class] as $class) {
			foreach ((new ReflectionClassConstant($class, 'OPTIONS'))->getValue() as $option) {
				$subjects[] = "?$option";
			}
		}
		foreach (['Locked' => Locked::class, 'LockStamp' => LockStamp::class] as $name => $class) {
			foreach ((new ReflectionMethod($class, '__construct'))->getParameters() as $parameter) {
				$subjects[] = "$name($parameter->name)";
			}
		}
		$this->assertEqualsCanonicalizing($subjects, array_keys(self::table()));
	}

	/** @return array<string, array<string, Row|null>> */
	private static function table(): array
	{
		static $table = null;
		return $table ??= require __DIR__ . '/table.php';
	}

	/** @return list<string> */
	private static function settings(NodeInterface $node): array
	{
		return $node instanceof ArrayNode && !$node instanceof PrototypedArrayNode
			? array_merge(...array_map(self::settings(...), array_values($node->getChildren())))
			: [substr($node->getPath(), strlen('redislock.'))];
	}

	private static function refusal(Row $row): string
	{
		try {
			($row->action)($scene = new Scene($row->config));
			$problem = $scene->failure;
		} catch (Throwable $problem) {
		}
		for ($messages = ''; $problem !== null; $problem = $problem->getPrevious()) {
			$messages .= $problem->getMessage() . "\n";
		}
		return $messages;
	}
}
