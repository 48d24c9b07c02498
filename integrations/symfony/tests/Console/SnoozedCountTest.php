<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Console;

use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Console\ToolCommand;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Requeueing\Wake\WakeTestCase;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Support\Php;
use Symfony\Component\Console\Input\ArrayInput;
use Symfony\Component\Console\Output\BufferedOutput;
use Symfony\Component\Messenger\Stamp\DelayStamp;

/** What `bin/console redislock` adds to the CLI's output. */
#[Group('with-the-extension')]
final class SnoozedCountTest extends WakeTestCase
{
	private const HEADING = "\nParked messages on doctrine:// transports";

	private const LISTED = self::HEADING . ', which wait without a process:';

	private array $argv;

	protected function setUp(): void
	{
		$this->argv = $_SERVER['argv'];
		Environment::export(Php::environment());
	}

	protected function tearDown(): void
	{
		$_SERVER['argv'] = $this->argv;
		array_map(putenv(...), array_keys(Php::environment()));
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testLsAndInspectCountTheSnoozedMessages(string $driver): void
	{
		$app = $this->start($driver);
		$summary = static function (string ...$words) use ($app): string {
			// With -q, the CLI itself prints nothing.
			$_SERVER['argv'] = ['console', 'redislock', ...$words, '-q'];
			$app->service(ToolCommand::class)->run(new ArrayInput([]), $output = new BufferedOutput());
			return $output->fetch();
		};
		$this->assertSame(self::HEADING . ": none\n", $summary('inspect', 'a'));
		$this->snooze($app, ['1', '2']);
		$this->snooze($app, ['3'], 'json');
		$this->snooze($app, ['4'], name: 'b');
		$app->send('not parked', 'php', new DelayStamp(600_000));
		$locks = [$this->hold('a'), $this->hold('b'), $this->hold('c')];

		$this->assertSame(self::LISTED . "\n     3  a\n     1  b\n", $summary('ls'));
		$this->assertSame(self::LISTED . "\n     1  b\n", $summary('inspect', 'b'));
		$this->assertSame('', $summary('ls', '--json'));
		$locks[1]->release();
		$app->db->executeStatement("UPDATE tasks SET delivered_at = created_at WHERE queue_name = 'json'");
		$this->assertSame(self::LISTED . "\n     2  a\n", $summary('ls'), 'a worker has one of them');
	}
}
