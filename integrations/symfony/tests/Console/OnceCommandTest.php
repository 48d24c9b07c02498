<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Console;

use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\Table\Unfinished;
use RedisLock\Pdo\Writes\UnfinishedException;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Fence\Webhook\WebhookTestCase;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Component\Console\Tester\CommandTester;

/** bin/console redislock:once */
#[Group('fence')]
final class OnceCommandTest extends WebhookTestCase
{
	private const FORGET = ['--forget' => true, '--force' => true];

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAFailedMessageAStuckWebhookAndAStuckLoopFinish(string $driver): void
	{
		$this->start('bus', $driver);
		$id = "<info>'\"\e\0\xff";
		$handler = fn () => $this->lock()->once($id, $this->charge(...));
		$charge = fn (string $id): bool => $this->service()->run($id, $this->charge(...));
		$webhook = fn () => $this->app->request(static fn () => $charge($id));
		$loop = static fn () => array_map($charge, [$id, 'next']);
		$charge($id);
		$this->other->exec('UPDATE redislock_fences SET checks = ' . Unfinished::AfterCommit->value);
		$this->assertSame(['UnfinishedException'], $this->consume($handler));
		$this->assertInstanceOf(UnfinishedException::class, $this->failureOf($webhook));
		$this->assertInstanceOf(UnfinishedException::class, $this->failureOf($loop));

		$this->assertStringMatchesFormat(
			'The ID "<info>\'\"\u001b\u0000%s" is recorded on the connection "default"%aafter-commit work threw%a',
			$this->command(0, $id, ['--resolve' => true, '--force' => true]),
		);
		$this->assertSame([['handled'], false, 750], [$this->consume($handler), $webhook(), $this->cents()]);
		$this->assertSame([[false, true], 500], [$loop(), $this->cents()]);
	}

	#[TestWith(['web'])]
	#[TestWith(['prefixed'])]
	public function testItAsksFirstAndFollowsTheConnectionAndThePrefix(string $environment): void
	{
		$this->start($environment);
		$this->service()->run('id', $this->charge(...));
		foreach ([null, '', 'no'] as $answer) {
			$this->command(1, 'id', ['--forget' => true], $answer);
		}
		Schema::create($this->app->service('doctrine')->getConnection('other')->getNativeConnection());
		$this->command(1, 'id', self::FORGET + ['--connection' => 'other']);
		$this->assertFalse($this->service()->run('id', $this->charge(...)));
		$this->command(0, 'id', ['--forget' => true], 'yes');
		$this->assertTrue($this->service()->run('id', $this->charge(...)));
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testItCommitsOnAConnectionWithoutAutoCommit(string $driver): void
	{
		$this->start('web', $driver);
		$this->service()->run('id', $this->charge(...));
		$this->db->close();
		$this->db->setAutoCommit(false);
		$this->command(0, 'id', self::FORGET);
		$this->assertSame([], $this->column('SELECT fence FROM redislock_fences'));
	}

	private function command(int $status, string $id, array $options, ?string $answer = null): string
	{
		$tester = new CommandTester((new Application($this->app))->find('redislock:once'));
		$tester->setInputs((array) $answer);
		$actual = $tester->execute(['id' => $id] + $options, ['interactive' => $answer !== null]);
		$this->assertSame($status, $actual, $tester->getDisplay());
		return $tester->getDisplay();
	}
}
