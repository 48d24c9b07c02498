<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Reload;

use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Schema;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Reload\JsonText;
use RedisLock\Laravel\Tests\Support\RunTestCase;

/** The check for stale saves tells the database's form of a value from a rival's similar value. */
final class StoredValuesTest extends RunTestCase
{
	/** The column, what the model saves, and the rival's value. */
	private const CHANGES = [
		['real', 10.4, 10],
		['real', 10.44, 10.4],
		['price', 10.4, 10],
		['price', 1 / 3, 0.34],
		['single', 1 / 3, 0.3],
		['whole', '0123', 124],
		['text', '0123', '123'],
		['text', 123, '0123'],
		['text', '10.4', '10'],
		['text', '1e3', '1000'],
		['text', 'ada', 'Ada'],
		['text', 'Ada', 'Ada '],
		['text', '2030-01-02 03:04:05', '2030-01-02'],
		['code', '0123', '123'],
		['code', 'ab', 'AB'],
	];

	#[TestWith(['sqlite'])]
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testASimilarValueIsAChange(string $kind): void
	{
		$this->createSamples($kind);
		$changes = $kind === 'sqlite' ? self::CHANGES : [...self::CHANGES, ['coins', '1', '1.000000000000000001']];
		foreach ($changes as [$column, $own, $rivals]) {
			$save = static fn (Model $one) => self::fenced(static fn () => $one->update([$column => 77]));
			// A second save takes the column out of getChanges().
			$alone = Specimen::find(Specimen::create(['likes' => 0])->id);
			$alone->update([$column => $own]);
			$alone->update(['likes' => 1]);
			$this->assertTrue($save($alone));

			$stale = Specimen::create([$column => $own]);
			DB::table('specimens')->where('id', $stale->id)->update([$column => $rivals]);
			$this->assertThrows(static fn () => $save($stale), LogicException::class, "\"$column\" has changed");
			$second = static fn () => self::fenced(static fn () =>
				[$stale->fresh()->update([$column => 55]), $stale->update([$column => 77])]);
			$this->assertThrows($second, LogicException::class, "\"$column\" has changed");
		}
	}

	#[TestWith(['pgsql', 'varchar(5)', 'abc     '])]
	#[TestWith(['pgsql', 'varchar(5)', 'äöü     '])]
	#[TestWith(['pgsql', 'char(5)', 'abc     '])]
	#[TestWith(['pgsql', 'text', "abc\0def"])]
	#[TestWith(['mysql', 'varchar(5)', '123     '])]
	#[TestWith(['mysql', 'varchar(5)', 'äöüäöüäöü', false])]
	#[TestWith(['mysql', 'char(5)', 'abc  def', false])]
	#[TestWith(['mysql', 'varbinary(5)', 'äöüäöü', false])]
	#[TestWith(['mysql', 'binary(5)', 'abc'])]
	#[TestWith(['mysql', 'tinytext', 'abä', false, 100])]
	public function testATextThatItsColumnPadsOrCutsIsNoChange(
		string $kind,
		string $type,
		string $text,
		bool $isStrict = true,
		int $times = 1,
	): void {
		$this->createSamples($kind, ['strict' => $isStrict, 'charset' => $kind === 'mysql' ? 'utf8mb4' : 'utf8']);
		DB::statement("ALTER TABLE specimens ADD title $type");
		$save = static fn (Model $one) => self::fenced(static fn () => $one->update(['title' => 'new']));
		$this->assertTrue($save(Specimen::create(['title' => str_repeat($text, $times)])));

		$stale = Specimen::create(['title' => str_repeat($text, $times)]);
		DB::table('specimens')->update(['title' => mb_substr($text, 0, 2)]);
		$this->assertThrows(static fn () => $save($stale), LogicException::class, '"title" has changed');
	}

	#[TestWith(['text', "abc\0def"])]
	#[TestWith(['text', "\0"])]
	#[TestWith(['text', "abc\0\xff"])]
	#[TestWith(['varchar(5)', "abc     \0def"])]
	#[TestWith(['bytea', "abc\0def"])]
	public function testOnPostgresqlATextWithANulIsNoChangeAfterFurtherSaves(string $type, string $text): void
	{
		$this->createSamples('pgsql');
		DB::statement("ALTER TABLE specimens ADD title $type");
		$model = Specimen::find(Specimen::create(['likes' => 0])->id);
		$model->update(['title' => $text]);
		$model->update(['likes' => 1]);
		$this->assertTrue(self::fenced(static fn () => $model->update(['title' => 'new'])));
		$this->assertSame([1], $this->column("SELECT COUNT(*) FROM specimens WHERE title = 'new'"));
	}

	#[TestWith(['decimal:2'])]
	#[TestWith(['integer'])]
	public function testACastDoesNotRoundARivalsChangeAway(string $cast): void
	{
		$this->createSamples('pgsql');
		$old = Specimen::withCasts(['coins' => $cast])->find(Specimen::create(['coins' => '10.501'])->id);
		DB::table('specimens')->update(['coins' => '10.504']);
		$save = static fn () => self::fenced(static fn () => $old->update(['coins' => 77]));
		$this->assertThrows($save, LogicException::class, '"coins" has changed');
	}

	#[TestWith([[]])]
	#[TestWith([['text' => 'array']])]
	public function testBracketsNeedNoMoreMemoryThanTheirText(array $casts): void
	{
		$this->createSamples('sqlite');
		$brackets = '[' . str_repeat(str_repeat('[', 400) . str_repeat(']', 400) . ',', 250) . '0]';
		$id = Specimen::create(['text' => '[1]', 'likes' => 0])->id;
		$old = Specimen::withCasts($casts)->find($id);
		$rival = static fn (string $text) => DB::table('specimens')->update(['text' => $text]);
		$flag = static fn ($job, $next) => [$job->data->flag = true, $rival("[$brackets]"), $next($job)];
		$rival($brackets);
		memory_reset_peak_usage();
		$before = memory_get_usage();

		self::fenced(static fn () => $old->increment('likes'));
		$overwrite = static fn () => self::fenced(static fn () => $old->update(['text' => '[2]']));
		$this->assertThrows($overwrite, LogicException::class, '"text" has changed');
		$this->runSynchronously(static fn ($job) => $job->data->increment('likes'), [$flag, new Fenced('a')], $old);

		// Decoding the text takes 200 times its length.
		$this->assertLessThan(50 * strlen($brackets), memory_get_peak_usage() - $before);
		$this->assertSame([2], $this->column('SELECT likes FROM specimens'));
	}

	public function testADigestAgreesWithPhpsDecoder(): void
	{
		$random = new Randomizer(new Mt19937(1));
		$parts = ['[', ']', '{', '}', ',', ':', ' ', '"a"', '"b":', '"\\""', '"\\\\"', '"', '\\', '1', '.5', 'null'];
		$seen = [];
		for ($round = 0; $round < 20_000; $round++) {
			$pick = static fn () => $parts[$random->getInt(0, count($parts) - 1)];
			$text = sprintf(['%s', '[%s]', '{%s}'][$round % 3], implode(array_map($pick, range(0, $round % 5))));
			$value = serialize(json_decode($text, true));
			$isJson = json_last_error() === JSON_ERROR_NONE;
			$digest = JsonText::digest($text);
			if ($isJson !== ($digest !== null) || ($isJson && ($seen[$digest] ??= $value) !== $value)) {
				$this->fail($text);
			}
		}
		$this->assertSame(JsonText::digest('{"a":[1.0,"\/"],"b":{}}'), JsonText::digest('{"b": [], "a": [1, "/"]}'));
		$this->assertSame(['a', 'b'], array_keys(JsonText::keys('{"b": {"c": 1}, "a": 2}')));
	}

	private function createSamples(string $kind, array $settings = []): void
	{
		$this->useDatabase($kind, $settings);
		Schema::create('specimens', static function (Blueprint $table): void {
			$table->id();
			$table->double('real')->nullable();
			$table->float('single', 24)->nullable();
			$table->decimal('price', 8, 2)->nullable();
			$table->decimal('coins', 36, 18)->nullable();
			$table->integer('whole')->nullable();
			$table->integer('likes')->nullable();
			$table->string('text')->nullable();
			$table->char('code', 5)->nullable();
		});
	}
}

class Specimen extends Model
{
	public $timestamps = false;

	protected $guarded = [];
}
