<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\AcrossLayers;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Tests\Sequences\Database;
use RedisLock\Pdo\Tests\Sequences\Limit;
use RedisLock\Pdo\Tests\Sequences\Search;
use RedisLock\Pdo\Tests\Sequences\SetUp;
use RedisLock\Pdo\Tests\Sequences\Steps;

/**
 * Searches for a sequence of statements, errors and takeovers that breaks a promise of fenced writes, and prints it
 * without the steps that the fault does not need.
 *
 * Search combines the Steps, Runner runs each sequence on a real database, and PromiseCheck judges the Outcome. These
 * are the places to extend, all in Sequences/:
 *
 *   a step                   Steps, and Runner::perform() unless it is SQL
 *   a connection's setting   SetUp::all()
 *   a promise                PromiseCheck
 *   an accepted fault        the manual first, and then Limit and Exemptions
 *
 * The depth of a search is the number of unusual steps in a sequence. TEST_DEPTH sets it for testAllSteps(), where it
 * is 0 by default, and 1 in .ci/nightly. A depth of 2 takes minutes for each set-up, so choose one, and keep its
 * database in memory:
 *
 *   TEST_DEPTH=2 TMPDIR=/dev/shm vendor/bin/phpunit --filter 'testAllSteps@mysql without autocommit'
 */
final class SequencesTest extends TestCase
{
	/** @return iterable<string, array{SetUp}> */
	public static function setUps(): iterable
	{
		foreach (SetUp::all() as $name => $setUp) {
			yield $name => [$setUp];
		}
	}

	#[DataProvider('setUps')]
	public function testAllSteps(SetUp $setUp): void
	{
		$depth = (int) getenv('TEST_DEPTH');
		$unusual = Steps::unusual($setUp);
		$randomSequences = $depth === 0 ? 10 : 1000;
		if ($setUp->isPlainPhp) {
			// Allow one more step, because plain PHP fences nothing without the step "once".
			$unusual = $depth === 0 ? ['once'] : $unusual;
			$depth++;
		}
		$this->assertPromisesHold($setUp, $unusual, $depth, $randomSequences);
	}

	/** @return iterable<string, array{string, list<string>, int}> a set-up, its unusual steps, and the depth */
	public static function riskySteps(): iterable
	{
		yield 'sqlite, a transaction that PDO does not know of' =>
			['sqlite', ['BEGIN', 'COMMIT', 'DEADLOCK', 'caller: SAVEPOINT a'], 2];
		yield 'pgsql, a commit that fails' => ['pgsql', ['ORPHAN'], 1];
		yield 'mysql, a commit that does not arrive' => ['mysql', ['unread'], 1];
		yield 'mysql, a script that is rolled back' => ['mysql without autocommit', ['OVERFLOW; COMMIT'], 1];
		yield 'mysql, a transaction that begins by itself' =>
			['mysql without autocommit', ['DEADLOCK', 'caller: WRITE'], 2];
	}

	/**
	 * These steps make the server, PDO and the fence disagree about a transaction. They are few enough for every run.
	 *
	 * @param list<string> $unusual
	 */
	#[DataProvider('riskySteps')]
	public function testRiskySteps(string $setUp, array $unusual, int $depth): void
	{
		$this->assertPromisesHold(SetUp::all()[$setUp], $unusual, $depth, randomSequences: 0);
	}

	public function testEachLimitNamesASectionOfTheManual(): void
	{
		foreach (Limit::cases() as $limit) {
			[$page, $heading] = explode(': ', $limit->section());
			$text = file_get_contents(__DIR__ . "/../../../../docs/$page");
			$this->assertTrue(str_contains($text, "# $heading\n"), "$limit->name: $page has no section \"$heading\"");
		}
	}

	/** @param list<string> $unusual */
	private function assertPromisesHold(SetUp $setUp, array $unusual, int $depth, int $randomSequences): void
	{
		$database = new Database($setUp);
		try {
			$search = new Search($database, $unusual);
			$states = $search->exhaustive($depth);
			for ($number = 0; $number < $randomSequences; $number++) {
				$search->random((int) getenv('TEST_SEED') + $number);
			}
			$this->assertSame([], $search->findings->describe());
			$this->assertGreaterThan(10, $states, 'The search no longer tells its states apart');
		} finally {
			$database->close();
		}
	}
}
