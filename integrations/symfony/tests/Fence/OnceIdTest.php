<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\Webhook\WebhookTestCase;

#[Group('fence')]
final class OnceIdTest extends WebhookTestCase
{
	public function testAnIdWithoutItsValueIsRefused(): void
	{
		$this->start('bus');
		$withoutLock = fn () => $this->service()->run('payment:', $this->charge(...));
		$handler = fn () => $this->lock()->once('payment:', $this->charge(...));
		foreach ([$withoutLock, fn () => $this->send('sync', $handler, Shop::stamp())] as $call) {
			$this->assertStringContainsString('has nothing after its colon', $this->failureOf($call)->getMessage());
		}
		$this->assertSame(1000, $this->cents());
		$this->assertTrue($this->service()->run('payment:0', $this->charge(...)));
	}

	public function testNoRetryRepeatsWhatCameBeforeIt(): void
	{
		$this->start('bus');
		$handler = fn () => $this->service()->run('payment:', $this->charge(...));
		$this->assertSame(['IncompleteIdError'], $this->consume($handler));
		$this->assertSame(['IncompleteIdError'], $this->consume($handler, isFenced: false));
	}
}
