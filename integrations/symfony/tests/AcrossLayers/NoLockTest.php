<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Tests\NoRival\Application;
use RedisLock\Symfony\Tests\NoRival\Database;
use RedisLock\Symfony\Tests\NoRival\Kernel;
use RedisLock\Symfony\Tests\NoRival\NoLock\BatchHandler;
use RedisLock\Symfony\Tests\NoRival\NoLock\FormRecorder;
use RedisLock\Symfony\Tests\NoRival\NoLock\FormSteps;
use RedisLock\Symfony\Tests\NoRival\NoLock\MessageSteps;
use RedisLock\Symfony\Tests\NoRival\NoLock\Recorder;
use RedisLock\Symfony\Tests\NoRival\Outcome;
use RedisLock\Symfony\Tests\NoRival\Program;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\NoLockComparison;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;

/**
 * Code that takes no lock must not notice the bundle. Each generated program runs with and without it, at two sizes.
 * The database is SQLite, because PostgreSQL's queue has no fixed order for the messages of the same second.
 *
 * TEST_SEED is the seed of the first program, and TEST_PROGRAMS their number. A failure names the seed of its program.
 * To add a step, name and perform it in NoRival/NoLock/FormSteps or MessageSteps.
 */
#[Group('fence')]
final class NoLockTest extends TestCase
{
	/** The only intended differences: calls that the control does not get. */
	private const EXTRA_CALLS = [
		// After an invalid form, a copy tells the application's changes from those of a listener that decodes a column.
		Recorder::LOAD_OF_COPY,
	];

	private Redis $redis;
	private Database $database;

	protected function tearDown(): void
	{
		$this->redis->kill();
	}

	#[TestWith(['prod', 1000])]
	#[TestWith(['dev', 2000])]
	#[TestWith(['test', 3000])]
	public function testProgramsEndAsWithoutTheBundle(string $environment, int $defaultSeed): void
	{
		$this->redis = new Redis();
		$this->database = new Database('sqlite');
		$control = $this->application($environment, hasBundle: false);
		$ours = $this->application($environment, hasBundle: true);
		$this->database->create($control);
		$this->database->pdo->exec('PRAGMA synchronous = OFF');
		$first = (int) (getenv('TEST_SEED') ?: $defaultSeed);
		$count = (int) (getenv('TEST_PROGRAMS') ?: (getenv('TEST_LONG') ? 100 : 10));
		$failures = [];
		for ($seed = $first; $seed < $first + $count; $seed++) {
			$program = new Program($seed, takesLock: false);
			$expected = $this->outcomes($program, $control);
			$lines = NoLockComparison::differences($expected, $this->outcomes($program, $ours), self::EXTRA_CALLS);
			if ($lines !== []) {
				$failures[] = implode("\n  ", [$program, ...$lines]);
			}
		}
		$this->assertSame(0, count($failures), implode("\n", $failures));
		$this->assertSame('0', $this->redis->command('DBSIZE'), 'A program has taken a lock.');
	}

	private function application(string $environment, bool $hasBundle): Application
	{
		$socket = substr($this->redis->symfonyDsn(), strlen('redis://'));
		$kernel = new Kernel($hasBundle, $this->database->connection, $socket, $environment, self::extend(...));
		$app = new Application($kernel);
		$app->steps->db->executeStatement('PRAGMA synchronous = OFF');
		$app->steps->performers = array_fill_keys(FormSteps::NAMES, $app->get(FormSteps::class))
			+ array_fill_keys([...MessageSteps::NAMES, ...MessageSteps::BLOCKS], $app->get(MessageSteps::class));
		return $app;
	}

	private static function extend(ContainerConfigurator $container): void
	{
		$container->extension('doctrine', ['dbal' => ['logging' => true]]);
		$container->extension('framework', ['messenger' => ['buses' => [
			'plain' => ['middleware' => [Recorder::class, 'validation']],
			'transactional' => ['middleware' => [Recorder::class, 'doctrine_transaction']],
		]]]);
		$services = $container->services()->defaults()->autowire()->autoconfigure()->public();
		$services->set(FormSteps::class)->set(MessageSteps::class)->set(BatchHandler::class)->set(FormRecorder::class);
		$recorder = $services->set(Recorder::class);
		foreach (Recorder::DOCTRINE_EVENTS as $event) {
			$recorder->tag('doctrine.event_listener', ['event' => $event]);
		}
		$services->alias('logger', Recorder::class);
	}

	/** @return array<int, array<string, list<string>>> by size */
	private function outcomes(Program $program, Application $app): array
	{
		$outcomes = [];
		foreach (NoLockComparison::SIZES as $size) {
			$this->fill($size);
			$app->get(MessageSteps::class)->size = $size;
			$recorder = $app->get(Recorder::class);
			$recorder->calls = [];
			$outcome = new Outcome(static fn () => null);
			$app->steps->outcome = $outcome;
			$app->deliverWithoutLock($program);
			// A worker that stops flushes its batch, whose messages may send further ones or be retried.
			do {
				$app->consume('later');
			} while ($this->hasMessages());
			$outcome->tables = $this->database->dump(['products' => '*', 'images' => '*']);
			// Doctrine names an entity by its object ID.
			$errors = preg_replace('/@\d+/', '', array_values($outcome->errors));
			$outcomes[$size] = ['errors' => $errors, 'calls' => $recorder->calls] + $outcome->comparable();
		}
		return $outcomes;
	}

	private function hasMessages(): bool
	{
		$sql = "SELECT 1 FROM messenger_messages WHERE queue_name = 'later' AND delivered_at IS NULL";
		return $this->database->pdo->query($sql)->fetchAll() !== [];
	}

	/** The first product has all others as its variants, and each has an image of its own. */
	private function fill(int $size): void
	{
		// Both applications must generate the same IDs.
		$this->database->pdo->exec('DELETE FROM products; DELETE FROM images; DELETE FROM entries');
		$this->database->pdo->exec('DELETE FROM sqlite_sequence');
		$this->database->reset();
		$this->database->pdo->exec(<<<SQL
			WITH RECURSIVE ids (id) AS (SELECT 1 UNION SELECT id + 1 FROM ids WHERE id < $size)
				INSERT INTO images (id, file) SELECT id, 'old.png' FROM ids;
			INSERT INTO products (name, image_id, parent_id) SELECT 'old', id, NULLIF(1, id) FROM images;
			INSERT INTO cards (id, number) SELECT id, '#' || id FROM images WHERE id > 2;
			SQL);
	}
}
