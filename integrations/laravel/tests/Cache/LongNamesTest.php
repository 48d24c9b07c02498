<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Cache;

use App\Jobs\UniqueJob;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use InvalidArgumentException;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\ContendedQueueTestCase;
use RedisLock\Tests\Support\HostileTexts;
use ValueError;

/** Names over the extension's 1024 bytes have the keys of Laravel's driver, and any text can be part of a name. */
final class LongNamesTest extends ContendedQueueTestCase
{
	public function testALock(): void
	{
		foreach ([1023, 1024, 5000] as $length) {
			[$name, $sameEnd] = ['a' . str_repeat('x', $length), 'b' . str_repeat('x', $length)];
			$this->assertTrue(($lock = Cache::lock($name, 365 * 86400))->get());
			$this->assertSame($lock->owner(), $this->assertLocked($name));
			$this->assertFalse(Cache::store('stock')->lock($name, 100)->get());
			$this->assertTrue(Cache::lock($sameEnd, 100)->get());
			$this->assertSame(0, Artisan::call('redislock:release', ['name' => $name, 'token' => $lock->owner()]));
			$this->assertFree($name);
			$this->assertLocked($sameEnd);
		}
	}

	public function testAUniqueJob(): void
	{
		$id = str_repeat('x', 2000);
		dispatch(new UniqueJob($id));
		dispatch(new UniqueJob($id));
		$this->assertSame(1, $this->jobsInQueue());
		$this->assertLocked(self::uniqueName(new UniqueJob($id)));
		$this->workOnce();
		$this->assertFree(self::uniqueName(new UniqueJob($id)));
	}

	public function testAUniqueJobWhoseNameIsCutInsideACharacter(): void
	{
		foreach (['', 'x', 'xx'] as $shift) {
			$job = new UniqueJob($shift . str_repeat('語', 400) . $shift);
			dispatch($job);
			$this->assertLocked(self::uniqueName($job));
			$this->runJobs();
			$this->assertFree(self::uniqueName($job));
		}
	}

	public function testAHostileTextInANameOrAnId(): void
	{
		$waysIn = [
			'the name of a cache lock' => static fn (string $text) =>
				Cache::lock("a:$text", 100)->get(static fn () => [Cache::lock("a:$text", 100)->get()]),
			'the name of a fenced lock' => static fn (string $text) => Fenced::writes("b:$text")
				->run(static fn () => [DB::table('jobs')->delete(), Cache::lock("b:$text", 1)->get()]),
			'the ID of once()' => static fn (string $text) =>
				[Once::run("c:$text", static fn () => null), Once::run("c:$text", static fn () => null)],
			'the ID of a unique job' => function (string $text): array {
				dispatch(new UniqueJob($text));
				dispatch(new UniqueJob($text));
				$queued = $this->jobsInQueue();
				$this->runJobs();
				return [$queued, Cache::lock(self::uniqueName(new UniqueJob($text)), 100)->get()];
			},
		];
		foreach ($waysIn as $wayIn => $send) {
			$harmless = $send(HostileTexts::HARMLESS);
			foreach (HostileTexts::upTo(100_000) as $name => $text) {
				try {
					$this->assertSame($harmless, $send($text), "$name, in $wayIn");
				} catch (ValueError | InvalidArgumentException $refusal) {
					$cause = match (true) {
						str_contains($text, '}:redislock:') => '}:redislock:',
						strlen($text) > 1000 => 'bytes',
						!mb_check_encoding($text) => 'UTF-8',
						default => "no refusal of $name, in $wayIn",
					};
					$this->assertStringContainsString($cause, $refusal->getMessage(), "$name, in $wayIn");
				}
			}
		}
	}

	#[Group('since-12')]
	public function testAFunnel(): void
	{
		$enter = fn (string $store, callable $work) =>
			Cache::store($store)->funnel(str_repeat('x', 2000))->limit(1)->block(0)->then($work, fn () => 'full');
		$this->assertSame('full', $enter('redislock', fn () => $enter('stock', fn () => 'in')));
		$this->assertSame('in', $enter('redislock', fn () => 'in'));
	}
}
