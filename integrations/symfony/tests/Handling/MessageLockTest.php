<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use PHPUnit\Framework\TestCase;
use RedisLock\GuardedMutex;
use RedisLock\Symfony\Messenger\MessageLock;

/** The fence is served by __get(), but must look like a plain property. */
final class MessageLockTest extends TestCase
{
	public function testDumps(): void
	{
		$lock = new MessageLock('a', 7, $this->createStub(GuardedMutex::class));
		$this->assertSame('{"name":"a","fence":7}', json_encode($lock));
		$this->assertStringContainsString('[fence] => 7', print_r($lock, true));
	}

	public function testCopies(): void
	{
		$lock = new MessageLock('a', 7, $this->createStub(GuardedMutex::class));
		$this->assertSame(7, (clone $lock)->fence);
	}
}
