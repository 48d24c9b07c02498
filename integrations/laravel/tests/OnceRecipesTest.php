<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use DomainException;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Database\RecordsNotFoundException;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\LogLines;
use RuntimeException;

use function RedisLock\Laravel\Tests\Recipes\receive;

require_once __DIR__ . '/Recipes/once.php';

/** The examples of docs/once.md. */
final class OnceRecipesTest extends DatabaseTestCase
{
	public function testEachStepHappensOnceWhicheverCommitFails(): void
	{
		$this->useDatabase('pgsql');
		config(['queue.connections.database.after_commit' => true]);
		DB::unprepared('CREATE TABLE payments (id SERIAL, event TEXT, cents INT);
			CREATE TABLE accounts (id INT, cents INT); INSERT INTO accounts VALUES (7, 0)');
		[$log, $commits] = [new LogLines(), 0];
		Event::listen(TransactionCommitting::class, static function () use (&$commits): void {
			throw_if(in_array(++$commits, [1, 3], true), new DomainException());
		});
		$receive = static fn () => receive((object) ['id' => 'e1', 'account' => 7, 'cents' => 250]);
		$rows = fn () => $this->column('SELECT COUNT(*) FROM payments UNION ALL SELECT COUNT(*) FROM jobs');
		foreach ([[0, 0], [1, 1]] as $committed) {
			$this->assertThrows($receive, DomainException::class);
			$this->assertSame($committed, $rows());
		}
		$this->assertSame([250, 250, [1, 1]], [$receive(), $receive(), $rows()]);
		$this->assertSame([], preg_grep('/^warning/', $log->take()));
	}

	public function testAnEmptyIdOrAMissingAccountUsesUpNoId(): void
	{
		$this->useDatabase('sqlite');
		DB::unprepared('CREATE TABLE payments (id INTEGER PRIMARY KEY, event TEXT, cents INT);
			CREATE TABLE accounts (id INT, cents INT)');
		$receive = static fn (string $id) => receive((object) ['id' => $id, 'account' => 7, 'cents' => 250]);
		$this->assertThrows(static fn () => $receive(''), RuntimeException::class, 'no id');
		$this->assertThrows(static fn () => $receive('e1'), RecordsNotFoundException::class);
		DB::insert('INSERT INTO accounts VALUES (7, 0)');
		$this->assertSame([250, 250, 1], [$receive('e1'), $receive('e1'), DB::table('payments')->count()]);
	}
}
