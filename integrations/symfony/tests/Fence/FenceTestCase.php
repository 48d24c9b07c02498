<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use Closure;
use PHPUnit\Framework\TestCase;
use Throwable;

abstract class FenceTestCase extends TestCase
{
	private ?Shop $shop = null;

	protected function tearDown(): void
	{
		$this->shop?->stop();
		$this->shop = null;
	}

	/** @param array<string, mixed> $settings see App\Kernel */
	protected function shop(string $driver = 'pgsql', array $settings = []): Shop
	{
		$this->shop?->stop();
		return $this->shop = new Shop($driver, $settings);
	}

	protected function failureOf(Closure $work): Throwable
	{
		try {
			$work();
		} catch (Throwable $problem) {
			return $problem;
		}
		$this->fail('It did not fail.');
	}

	protected function assertRefused(Closure $work): void
	{
		$problem = $this->failureOf($work);
		$this->assertSame('StaleFenceException', Shop::cause($problem), (string) $problem);
	}
}
