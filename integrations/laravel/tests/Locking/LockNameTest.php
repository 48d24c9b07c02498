<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Models\Counter;
use DateInterval;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Str;
use InvalidArgumentException;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\NotAcquiredException;

/** Which lock a name stands for. */
final class LockNameTest extends RunTestCase
{
	private Counter $counter;

	public function testAModelIsRefusedWithTheRightForm(): void
	{
		$this->useDatabase('sqlite');
		$this->counter = $local = Counter::find(1);
		$forms = [
			fn () => new Fenced($this->counter),
			fn () => Fenced::writes($this->counter),
			fn () => Fenced::writes("counter:$this->counter->id"),
			fn () => Fenced::writes("counter:$this->counter"),
			static fn () => (static fn (Counter $argument) => Fenced::writes("counter:$argument"))(Counter::find(2)),
			static fn () => (static fn ($all) => Fenced::writes("counters:$all"))(Counter::whereKey(2)->get()),
			static function (): void {
				$captured = Counter::find(2);
				Fenced::writes("counter:$captured")->run(static fn () => $captured);
			},
		];
		foreach ($forms as $number => $form) {
			$refusal = rescue($form, static fn (InvalidArgumentException $it) => $it->getMessage(), report: false);
			$this->assertStringContainsString('"order:{$this->order->id}"', print_r($refusal, true), "no. $number");
		}
		foreach ([['id' => $local->id], ['filter' => ['a}->b' => 1]], ['created_at' => now()]] as $filters) {
			$this->assertTrue(Fenced::writes('report:' . json_encode($filters))->run(static fn () => $local->exists));
		}
	}

	public function testAFurtherNameIsRefused(): void
	{
		$forms = [
			static fn () => new Fenced('a', 'b'),
			static fn () => new Fenced('a', 60, 'b'),
			static fn () => Fenced::writes('a', 'b'),
			static fn () => Fenced::writes('wallet', 7),
			static fn () => Fenced::writes(['a'], ['b']),
			static fn () => Fenced::writes('a', collect(['b'])),
			static fn () => Fenced::writes('a', Str::uuid()),
			static fn () => Fenced::writes('a', new Counter()),
			// Without strict types, PHP makes this of writes(7, 8).
			static fn () => Fenced::writes('7', 8),
			static fn () => collect([['a', 'b']])->mapSpread(Fenced::writes(...)),
			static fn () => collect(['a'])->map(static fn (string $name) => Fenced::writes($name, 'b')),
			static fn () => array_map(Fenced::writes(...), ['a'], ['b']),
			static fn () => Fenced::writes('a')->fenceWrites('sqlite', 'other'),
			static fn () => FencedRoute::using('a', 5, 'b'),
		];
		foreach ($forms as $form) {
			$this->assertThrows($form, InvalidArgumentException::class, 'as one array');
		}
	}

	public function testTheKeysOfACollectionAndTheTimesOfWithoutOverlappingAreNoNames(): void
	{
		foreach ([['from' => 'a', 'to' => 'b'], ['a', 'b'], ['7', '8']] as $names) {
			foreach ([collect($names), collect($names)->lazy()] as $list) {
				$middleware = array_map(static fn (string $name) => Fenced::writes($name), $names);
				$this->assertEquals($middleware, $list->map(Fenced::writes(...))->all());
				$middleware = array_map(static fn (string $name) => new Fenced($name), $names);
				$this->assertEquals($middleware, $list->mapInto(Fenced::class)->all());
			}
		}
		foreach ([[60, 600], [null], [now(), new DateInterval('PT1M')]] as $times) {
			$this->assertEquals(new Fenced('a'), new Fenced('a', ...$times));
		}
	}

	public function testACollectionMayRepeatItsNamesAsOftenAsAnArray(): void
	{
		$this->assertEquals(Fenced::writes(['a']), Fenced::writes(collect(array_fill(0, 100_002, 'a'))));
	}

	public function testAVisitorsTextIsNoModel(): void
	{
		$this->useDatabase('sqlite');
		$search = static fn (Counter $nearby, string $text) =>
			Fenced::writes("search:$text")->run(static fn () => [$nearby->id, $text]);
		foreach (['{"a":1}->id', '{"created_at":"2027-01-01T00:00:00.000000Z"}', (string) Counter::find(1)] as $text) {
			$this->assertSame([1, $text], $search(Counter::find(1), $text));
		}
	}

	public function testAStoreWithLaravelsRedisDriverHasTheSameLocks(): void
	{
		$this->useDatabase('sqlite');
		config(['cache.default' => 'stock']);
		$isFree = static fn (string $store): bool =>
			(bool) Cache::store($store)->lock('counter:1', 60)->get(fn () => true);
		$this->assertSame([false, false], self::fenced(static fn () => [$isFree('stock'), $isFree('redislock')]));
		$rival = fn () => (new Fenced('counter:1'))->run($this->fail(...));
		Cache::lock('counter:1', 60)->get(fn () => $this->assertThrows($rival, NotAcquiredException::class));

		Cache::getStore()->setPrefix("$this->id:tenant:");
		$this->assertSame([false, true], self::fenced(static fn () => [$isFree('stock'), $isFree('redislock')]));

		config(['redislock.fence_by_prefix' => true]);
		$this->assertThrows($rival, \LogicException::class, 'fence_by_prefix needs that driver');
	}
}
