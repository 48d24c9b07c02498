<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Packages;

use App\Models\Counter;
use App\Models\Note;
use GeneaLabs\LaravelModelCaching\Traits\Cachable;

/** mikebronner/laravel-model-caching */
final class ModelCachingTest extends PackageTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		config([
			'cache.stores.models' => ['driver' => 'array', 'serialize' => true],
			'laravel-model-caching.store' => 'models',
		]);
		$this->database->pdo->exec("INSERT INTO notes VALUES (1, 'a', 1)");
	}

	public function testTheJobGetsTheCurrentRowAndItsSaveEmptiesTheCache(): void
	{
		$this->queue(CachableCounter::find(1), $this->increment(...), static function (Counter $counter): array {
			$cached = CachableCounter::find(1)->n;
			$counter->n++;
			$counter->save();
			return [$cached, CachableCounter::find(1)->n];
		});
		$this->assertSame([0, 11], $this->resultOfNextJob());
	}

	public function testACollectionAndARelation(): void
	{
		$this->queue(CachableCounter::all(), $this->increment(...), static fn ($all) => $all->pluck('n')->all());
		$this->assertSame([10, 10], $this->resultOfNextJob());
		$note = CachableNote::with('counter')->find(1);
		$this->queue($note, $this->increment(...), static fn (Note $note) => $note->counter->n);
		$this->assertSame(20, $this->resultOfNextJob());
	}

	/** As a writer whose commit comes after its flush of the cache. */
	private function increment(): void
	{
		$this->database->pdo->exec('UPDATE counters SET n = n + 10');
	}
}

class CachableCounter extends Counter
{
	use Cachable;

	protected $table = 'counters';
}

class CachableNote extends Note
{
	use Cachable;

	protected $table = 'notes';

	public function counter()
	{
		return $this->belongsTo(CachableCounter::class, 'counter_id');
	}
}
