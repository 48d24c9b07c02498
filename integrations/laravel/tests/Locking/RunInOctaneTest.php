<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use Illuminate\Support\Facades\Cache;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Tests\Support\OctaneRequests;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use Symfony\Component\HttpKernel\Exception\HttpException;

#[Group('octane')]
final class RunInOctaneTest extends RunTestCase
{
	public function testTheNextRequestSeesNoLockOrFence(): void
	{
		$this->useDatabase('mysql');
		$octane = new OctaneRequests($this->app);
		$run = static fn ($work): mixed => $octane->send(static fn (): mixed => self::fenced($work));
		$this->assertSame(1, $run(self::add(...)));
		$this->assertThrows(fn () => $run($this->addTooLate(...)), LostException::class);
		$this->assertSame(12, $octane->send(self::add(...)));
		$this->assertThrows(static fn () => $run(static fn () => abort(403)), HttpException::class);
		$this->assertTrue($octane->send(static fn () => Cache::lock('counter:1', 5)->get(static fn (): bool => true)));
		$this->assertSame(13, $run(self::add(...)));
	}
}
