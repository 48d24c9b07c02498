<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Writes;

use Closure;
use Doctrine\DBAL\Connection;
use Doctrine\ORM\EntityManagerInterface as Entities;
use DomainException;
use Exception;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;

/** Handlers as people write them: fenceWrites changes no result, and an overtaken handler commits nothing. */
#[Group('fence')]
final class CasesTest extends FenceTestCase
{
	/** Where the fence sits: in the checkpoints' wrapper, above another middleware, or in a wrapper of its own. */
	private const PLACES = [
		'stamp' => [],
		'logged' => ['connections' => ['default' => ['logging' => true]]],
		'setting' => ['connections' => ['default' => ['logging' => true]], 'redislock' => ['fence_writes' => true]],
	];

	/** @return iterable<string, array{string, array<string, mixed>}> */
	public static function applications(): iterable
	{
		foreach (array_keys(Shop::drivers()) as $driver) {
			foreach (self::PLACES as $place => $settings) {
				yield "$driver, $place" => [$driver, $settings];
			}
		}
	}

	/** @param array<string, mixed> $settings */
	#[DataProvider('applications')]
	public function testEachCase(string $driver, array $settings): void
	{
		$shop = $this->shop($driver, $settings);
		foreach (array_keys(self::cases($shop, static fn () => null)) as $name) {
			$plain = $this->outcome($shop, $name, fenced: false, overtaken: false);
			$this->assertArrayNotHasKey('failure', $plain, $name);
			$this->assertSame($plain, $this->outcome($shop, $name, fenced: true, overtaken: false), $name);

			$late = $this->outcome($shop, $name, fenced: true, overtaken: true);
			if ($driver === 'sqlite' && !isset($late['when overtaken'])) {
				$this->assertSame($plain, $late, "the successor waited for a transaction that had written: $name");
				continue;
			}
			// SQLite itself refuses a write while a cursor reads an old snapshot.
			$failure = $driver === 'sqlite' && $name === 'toIterable' ? 'PDOException' : 'StaleFenceException';
			$this->assertSame([$failure, $late['when overtaken']], [$late['failure'] ?? null, $late['data']], $name);
		}
	}

	/** @return array<string, mixed> */
	private function outcome(Shop $shop, string $name, bool $fenced, bool $overtaken): array
	{
		$shop->reset();
		$outcome = [];
		$data = static fn (): array => [$shop->counters(), $shop->notes()];
		$late = static function () use ($shop, $overtaken, $data, &$outcome): void {
			if ($overtaken && $outcome === [] && $shop->overtake()) {
				$outcome['when overtaken'] = $data();
			}
		};
		$case = self::cases($shop, $late)[$name];
		try {
			$result = $shop->handle(static function (Connection $db, Entities $entities) use ($case): mixed {
				$entities->find(Counter::class, 2);
				return $case($db, $entities);
			}, Shop::stamp(fenceWrites: $fenced));
			$outcome['result'] = $result;
		} catch (Exception $problem) {
			$outcome['failure'] = Shop::cause($problem);
		}
		$outcome['data'] = $data();

		$shop->service('doctrine')->reset();
		$shop->handle(static fn (Connection $db) => $db->transactional(static fn () => self::note($db, 'next')));
		$this->assertContains('next', $shop->notes(), "the message after: $name");
		return $outcome;
	}

	/** @return array<string, Closure> each calls $late where a successor may come */
	private static function cases(Shop $shop, Closure $late): array
	{
		$increment = static fn (Entities $em): array => [$em->find(Counter::class, 1)->n++, $em->flush()];
		$cases = [
			'flush' => static fn ($db, $em) => [$em->find(Counter::class, 1)->n++, $late(), $em->flush()],
			'persist' => static fn ($db, $em) => [
				$em->persist($note = new Note('x')), $late(), $em->flush(),
				$note->id === $db->fetchOne('SELECT MAX(id) FROM notes'),
			],
			'remove' => static fn ($db, $em) => [$em->remove($em->find(Counter::class, 1)), $late(), $em->flush()],
			'wrapInTransaction' => static fn ($db, $em) =>
				$em->wrapInTransaction(static fn () => [$increment($em), $late()]),
			'DQL' => static fn ($db, $em) =>
				[$late(), $em->createQuery('UPDATE ' . Counter::class . ' c SET c.n = 5')->execute()],
			'toIterable' => static function ($db, $em) use ($late): void {
				foreach ($em->createQuery('SELECT c FROM ' . Counter::class . ' c')->toIterable() as $counter) {
					$counter->n++;
					$late();
					$em->flush();
				}
			},
			'no parameters' => static fn ($db) => [$late(), $db->executeStatement('UPDATE counters SET n = 3')],
			'a write as a query' => static fn ($db) => [$late(), $db->executeQuery('DELETE FROM counters')->rowCount()],
			'lastInsertId' => static fn ($db) => [
				$late(), self::note($db), (int) $db->lastInsertId() === $db->fetchOne('SELECT MAX(id) FROM notes'),
			],
			'a caught unique violation' => static fn ($db) =>
				[self::note($db), self::attempt(static fn () => self::note($db)), $late(), self::note($db, 'y')],
			'savepoints' => static fn ($db) => $db->transactional(static fn () => [
				$db->createSavepoint('mine'), self::note($db), $db->rollbackSavepoint('mine'), $late(),
				$db->transactional(static fn () => self::note($db, 'y')),
			]),
			'a rolled back transaction' => static fn ($db) => [
				self::attempt(static fn () =>
					$db->transactional(static fn () => [self::note($db), throw new DomainException()])),
				$late(), self::note($db, 'y'),
			],
			'a manual transaction' => static function (Connection $db) use ($late): void {
				$db->beginTransaction();
				try {
					self::note($db);
					$late();
					$db->commit();
				} catch (Exception $problem) {
					$db->rollBack();
					throw $problem;
				}
			},
			'a transaction in SQL' => static fn ($db) =>
				[$db->executeStatement('BEGIN'), self::note($db), $late(), $db->executeStatement('COMMIT') >= 0][3],
			'a swallowed refusal' => static fn ($db) => [$late(), self::attempt(static fn () => self::note($db))],
			'a write in finally' => static function (Connection $db) use ($late): void {
				try {
					$late();
				} finally {
					self::note($db);
				}
			},
			'DDL' => static fn ($db) => count([
				$late(), $db->executeStatement('CREATE TABLE extra (n INT)'), $db->executeStatement('DROP TABLE extra'),
			]),
			'a reconnect' => static fn ($db) => [self::note($db), $db->close(), $late(), self::note($db, 'y')],
			'a nested message with another lock' => static fn () =>
				$shop->handle(static fn ($db) => [$late(), self::note($db)], Shop::stamp('b', false)),
			'RETURNING' => static fn ($db) =>
				[$late(), $db->fetchOne('INSERT INTO notes (body) VALUES (?) RETURNING body', ['x'])],
			'RETURNING without parameters' => static fn ($db) =>
				[$late(), $db->fetchAllAssociative('UPDATE counters SET n = 4 WHERE id = 1 RETURNING id, n')],
		];
		return $shop->driver === 'mysql' ? array_slice($cases, 0, -2) : $cases;
	}

	private static function note(Connection $db, string $body = 'x'): int
	{
		return (int) $db->insert('notes', ['body' => $body]);
	}

	private static function attempt(Closure $work): mixed
	{
		try {
			return $work();
		} catch (Exception $problem) {
			return $problem::class;
		}
	}
}
