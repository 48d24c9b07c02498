<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use DomainException;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Database\RecordsNotFoundException;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Route;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Recipes\Account;
use RedisLock\Laravel\Tests\Recipes\BalanceTooLow;
use RedisLock\Laravel\Tests\Recipes\PollExport;
use RedisLock\Laravel\Tests\Recipes\Withdraw;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\LogLines;
use RuntimeException;
use Symfony\Component\HttpKernel\Exception\HttpException;

use function RedisLock\Laravel\Tests\Recipes\receive;
use function RedisLock\Laravel\Tests\Recipes\runSerializable;
use function RedisLock\Laravel\Tests\Recipes\skipDuplicate;
use function RedisLock\Laravel\Tests\Recipes\withdraw;

require_once __DIR__ . '/../Recipes/once.php';

/** The once() examples of docs/laravel/jobs.md and docs/laravel/reference.md. */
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

	public function testARefusedJobFailsAtOnceAndUsesUpNoId(): void
	{
		$this->useDatabase('sqlite');
		DB::unprepared('CREATE TABLE accounts (id INT, cents INT); INSERT INTO accounts VALUES (7, 50)');
		$failures = [];
		Event::listen(static function (JobFailed $event) use (&$failures): void {
			$failures[] = $event->exception::class;
		});
		Withdraw::dispatchSync(1, 7, 100);
		$this->assertSame([[BalanceTooLow::class], [50]], [$failures, $this->column('SELECT cents FROM accounts')]);
		DB::update('UPDATE accounts SET cents = 300');
		Withdraw::dispatchSync(1, 7, 100);
		Withdraw::dispatchSync(1, 7, 100);
		$this->assertSame([[BalanceTooLow::class], [200]], [$failures, $this->column('SELECT cents FROM accounts')]);
	}

	public function testAnEmptyIdOrAMissingAccountUsesUpNoId(): void
	{
		$this->useDatabase('sqlite');
		DB::unprepared('CREATE TABLE payments (id INTEGER PRIMARY KEY, event TEXT, cents INT);
			CREATE TABLE accounts (id INT, cents INT)');
		$receive = static fn (string $id) => receive((object) ['id' => $id, 'account' => 7, 'cents' => 250]);
		$this->assertThrows(static fn () => $receive(''), RuntimeException::class, 'no id');
		foreach ([-250, 0, 1.5, true] as $cents) {
			$event = (object) ['id' => 'e1', 'account' => 7, 'cents' => $cents];
			$this->assertThrows(static fn () => receive($event), RuntimeException::class, 'amount');
		}
		$this->assertThrows(static fn () => $receive('e1'), RecordsNotFoundException::class);
		DB::insert('INSERT INTO accounts VALUES (7, 0)');
		$this->assertSame([250, 250, 1], [$receive('e1'), $receive('e1'), DB::table('payments')->count()]);
	}

	public function testAMiddlewareUsesUpNoIdForAFailedRequest(): void
	{
		$this->useDatabase('sqlite');
		DB::unprepared('CREATE TABLE payments (cents INT)');
		$withoutId = static fn () => skipDuplicate(request(), static fn () => response(''), '');
		$this->assertThrows($withoutId, HttpException::class);
		$calls = 0;
		Route::aliasMiddleware('once', static fn ($request, $next) => skipDuplicate($request, $next, 'e1'));
		Route::post('/webhook', static function () use (&$calls): void {
			abort_if(++$calls === 1, 403);
			DB::table('payments')->insert(['cents' => 250]);
			throw_if($calls === 2, new DomainException());
		})->middleware('once');
		foreach ([403, 500, 200, 204] as $status) {
			$this->postJson('/webhook')->assertStatus($status);
		}
		$this->assertSame([250], $this->column('SELECT cents FROM payments'));
	}

	public function testARetryInOneProcessWithdrawsOnce(): void
	{
		$this->useDatabase('sqlite');
		DB::unprepared('CREATE TABLE accounts (id INT, cents INT); INSERT INTO accounts VALUES (7, 1000)');
		$negative = static fn () => withdraw(41, Account::find(7), -250);
		$job = fn () => $this->runSynchronously($negative, [Fenced::writes('account:7')]);
		$this->assertThrows($job, RuntimeException::class, 'not a withdrawal');
		$saves = 0;
		Account::saved(static function () use (&$saves): void {
			throw_if(++$saves === 1, new DomainException());
		});
		$this->runSynchronously(static fn () => withdraw(42, Account::find(7), 250), [Fenced::writes('account:7')]);
		$this->assertSame([2, [750]], [$saves, $this->column('SELECT cents FROM accounts')]);
	}

	/**
	 * On PostgreSQL, the callback of once() cannot set the isolation level, because the ID has already been written.
	 * The application begins the outermost transaction itself, with SET TRANSACTION as its first statement. It wraps
	 * that transaction in retry(), because the attempts of DB::transaction() do not retry a serialization failure from
	 * a nested transaction.
	 */
	public function testASerializationFailureRepeatsTheWholeTransaction(): void
	{
		$this->useDatabase('pgsql');
		$levels = [];
		$increment = function () use (&$levels): void {
			$levels[] = DB::scalar('SHOW transaction_isolation');
			if (count($levels) === 1) {
				$this->database->pdo->exec('UPDATE counters SET n = n + 10 WHERE id = 1');
			}
			DB::table('counters')->where('id', 1)->increment('n');
		};
		runSerializable('increment', $increment);
		runSerializable('increment', $increment);
		$this->assertSame(['serializable', 'serializable'], $levels);
		$this->assertSame([11], $this->column('SELECT n FROM counters WHERE id = 1'));
	}

	public function testAJobThatPollsStartsItsExportOnceAndSucceeds(): void
	{
		$this->useDatabase('sqlite');
		DB::statement('CREATE TABLE exports (id INT, is_ready INT DEFAULT 0)');
		$reports = $this->collectReports();
		dispatch(new PollExport(7));
		foreach ([[1], [2], []] as $attempts) {
			DB::table('exports')->update(['is_ready' => $attempts === []]);
			$this->runNextJob();
			$this->assertSame($attempts, $this->column('SELECT attempts FROM jobs'));
			$this->travel(61)->seconds();
		}
		$this->assertSame([[7], 0], [$this->column('SELECT id FROM exports'), count($reports)]);
	}
}
