<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use App\Models\Member;
use App\Models\Wallet;
use Illuminate\Auth\GenericUser;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Foundation\Configuration\Middleware;
use Illuminate\Support\Facades\Gate;
use Illuminate\Support\Facades\Route;
use Illuminate\Support\Facades\URL;
use Illuminate\Support\Str;
use Illuminate\Testing\TestResponse;
use RedisLock\Client;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Tests\Recipes;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisServer;

require_once __DIR__ . '/../Recipes/requests.php';
require_once __DIR__ . '/../../../../tests/php/include/server.inc';

/** The examples of docs/laravel/requests.md that Recipes/requests.php has. */
final class RequestRecipesTest extends DatabaseTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('pgsql');
		$this->database->pdo->exec('CREATE TABLE wallets (id INT PRIMARY KEY, cents INT NOT NULL)');
		$this->database->pdo->exec('INSERT INTO wallets VALUES (1, 1000), (2, 1000)');
	}

	public function testARepeatedRequestWithdrawsOnce(): void
	{
		Route::middleware('api')->group(Recipes\addWithdrawalsRoute(...));
		Gate::define('update', static fn (): bool => true);
		$this->actingAs(new GenericUser(['id' => 1]));
		$withdraw = fn (int $wallet, string $key, int $cents): TestResponse =>
			$this->postJson("/wallets/$wallet/withdrawals", ['key' => $key, 'cents' => "$cents"]);
		$key = (string) Str::uuid();

		$withdraw(1, $key, 600)->assertExactJson(['cents' => 400]);
		$withdraw(1, $key, 600)->assertExactJson(['cents' => 400]);
		$withdraw(1, (string) Str::uuid(), 600)->assertUnprocessable();
		$withdraw(1, '', 1)->assertJsonValidationErrorFor('key');
		$withdraw(1, (string) Str::uuid(), -1)->assertJsonValidationErrorFor('cents');

		Wallet::updating(fn () => $this->database->pdo->exec(
			"UPDATE redislock_fences SET fence = fence + 1 WHERE resource = 'wallet:2'",
		));
		$withdraw(2, $key, 100)->assertInternalServerError();
		$this->assertSame([400, 1000], $this->column('SELECT cents FROM wallets ORDER BY id'));
		Wallet::flushEventListeners();
		$withdraw(2, $key, 100)->assertExactJson(['cents' => 900]);
		$this->assertSame([400, 900], $this->column('SELECT cents FROM wallets ORDER BY id'));
	}

	public function testASignedLinkWorksAndAPasswordIsCheckedBeforeTheLock(): void
	{
		Route::post('/wallets/{wallet}', static fn (Wallet $wallet): int => $wallet->cents)
			->middleware(['api', 'signed', FencedRoute::using('wallet:{wallet}')])
			->name('wallet');
		Route::getRoutes()->refreshNameLookups();
		$this->post(URL::signedRoute('wallet', 1))->assertContent('1000');
		$this->post('/wallets/1')->assertForbidden();
		Route::post('/staff/{wallet}', static fn (Wallet $wallet): int => $wallet->cents)
			->middleware(['api', 'auth.basic', FencedRoute::using('wallet:{wallet}')]);
		$this->post('/staff/1')->assertInternalServerError();

		// Laravel does the same with the argument of withMiddleware().
		$middleware = new Middleware();
		Recipes\checkPasswordsFirst($middleware);
		foreach ($middleware->getMiddlewarePriorityPrepends() as $class => $before) {
			app(Kernel::class)->addToMiddlewarePriorityBefore($before, $class);
		}
		$lock = app(Client::class)->lock('wallet:1', 600);
		$this->assertNotNull($lock->acquire());
		$this->post('/staff/1')->assertUnauthorized();
	}

	public function testAControllerAnswersABusyLockAndAnOutage(): void
	{
		Route::post('/{id}', static fn (int $id): array => Recipes\withdrawOrAbort(new Recipes\Wallets(), $id, 100));
		$this->post('/1')->assertExactJson(['cents' => 900]);

		$lock = app(Client::class)->lock('wallet:1', 600);
		$this->assertNotNull($lock->acquire());
		$this->post('/1')->assertConflict();

		$stopped = RedisServer::start();
		$stopped->kill();
		config(['cache.stores.stopped' => ['driver' => 'redislock', 'servers' => $stopped->dsn()]]);
		config(['redislock.store' => 'stopped', 'redislock.retry_for' => 0]);
		$this->post('/2')->assertServiceUnavailable();
		$this->assertSame([900, 1000], $this->column('SELECT cents FROM wallets ORDER BY id'));
	}

	public function testTheUsersCreditsAreReadUnderTheLock(): void
	{
		$this->database->pdo->exec('CREATE TABLE members (id INT PRIMARY KEY, credits INT, deleted_at TEXT)');
		$this->database->pdo->exec('INSERT INTO members VALUES (1, 1, NULL)');
		Route::post('/spend', static fn () => Recipes\spendCredit());
		$this->actingAs(Member::findOrFail(1));

		$this->post('/spend')->assertOk();
		$this->post('/spend')->assertUnprocessable();
		$this->assertSame([0], $this->column('SELECT credits FROM members'));

		$this->database->pdo->exec('DELETE FROM members');
		$this->post('/spend')->assertUnauthorized();
	}
}
