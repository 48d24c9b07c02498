<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests;

use PHPUnit\Framework\TestCase;
use RedisLock\Mutex;
use RedisLock\Symfony\Messenger\MessageLock;

/** The fence is served by __get(), but must look like the plain property of 1.0.0. */
final class MessageLockTest extends TestCase
{
	public function testDumps(): void
	{
		$lock = new MessageLock('a', 7, $this->createStub(Mutex::class));
		$this->assertSame('{"name":"a","fence":7}', json_encode($lock));
		$this->assertStringContainsString('[fence] => 7', print_r($lock, true));
	}

	public function testCopies(): void
	{
		$lock = new MessageLock('a', 7, $mutex = $this->createStub(Mutex::class));
		$this->assertSame([7, 7], [(clone $lock)->fence, unserialize(serialize($lock))->fence]);
		$class = MessageLock::class;
		$released = serialize(['name' => 'a', 'fence' => 7, "\0$class\0mutex" => $mutex]);
		$this->assertSame('O:' . strlen($class) . ":\"$class\"" . substr($released, 1), serialize($lock));
	}
}
