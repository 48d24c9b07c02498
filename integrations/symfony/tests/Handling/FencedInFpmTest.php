<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Tests\Support\WebServer;

/** A controller in PHP-FPM adds 1 to a counter with the service Fenced, and a queued message adds 10. */
#[Group('fence')]
final class FencedInFpmTest extends FenceTestCase
{
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAPausedControllerCannotOverwriteTheMessage(string $driver): void
	{
		$shop = $this->shop($driver, ['page' => true]);
		$web = new WebServer(__DIR__ . '/../Fence/App/index.php');
		$client = $shop->service(Client::class);
		$afterExpiry = function () use ($shop, $client): void {
			Eventually::true('the lock has expired', static fn (): bool => !$client->inspect('a')['held']);
			$this->assertSame(['handled'], $this->addTen($shop));
		};
		$afterDataLoss = function () use ($shop, $client): void {
			$client->forceRelease('a');
			$this->assertSame(['handled'], $this->addTen($shop));
		};
		$this->assertSame('503 lost', $web->whilePaused(['ttl' => 2], $afterExpiry));
		$this->assertSame('503 lost', $web->whilePaused([], $afterDataLoss));
		$this->assertSame('503 lost', $web->whilePaused(['transaction' => 1], $afterDataLoss));

		// One process serves all requests. It has kept neither the lock nor the stale token.
		$this->assertSame(['200 31', '200 32'], [$web->get(['lock' => 'none']), $web->get()]);

		$this->assertSame('200 33', $web->whilePaused(['lock' => 'factory'], $afterDataLoss), 'LockFactory loses 10');
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAPausedHandlerCannotOverwriteTheController(string $driver): void
	{
		$shop = $this->shop($driver, ['page' => true]);
		$web = new WebServer(__DIR__ . '/../Fence/App/index.php');
		$answers = [];
		$fates = $this->addTen($shop, static function () use ($shop, $web, &$answers): void {
			if ($answers === []) {
				$shop->service(Client::class)->forceRelease('a');
				$answers[] = $web->get();
			}
		});
		$this->assertSame(['StaleFenceException', 'handled'], $fates);
		$this->assertSame([['200 1'], [11, 0]], [$answers, $shop->counters()]);
	}

	public function testRacingRequestsTakeTurnsOnMysql(): void
	{
		$this->shop('mysql', ['page' => true]);
		$answers = (new WebServer(__DIR__ . '/../Fence/App/index.php', processes: 2))->getAtOnce(20);
		$this->assertEqualsCanonicalizing(array_map(static fn (int $n): string => "200 $n", range(1, 20)), $answers);
	}

	/** @return list<string> the fate of each attempt */
	private function addTen(Shop $shop, ?Closure $afterRead = null): array
	{
		$shop->queue(new Work(static function ($db, $entities) use ($afterRead): void {
			$counter = $entities->find(Counter::class, 1);
			$afterRead?->__invoke();
			$counter->n += 10;
			$entities->flush();
		}), Shop::stamp());
		return $shop->consume();
	}
}
