<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests;

use Doctrine\DBAL\DriverManager;
use Illuminate\Container\Container;
use Illuminate\Database\Capsule\Manager;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Support\Facades\Facade;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Locks;
use RedisLock\Pdo\Tests\Support\Server;

/** Runs the PHP of README.md: with a good fence it writes, with a stale one it does not. */
final class ReadmeTest extends TestCase
{
	/** @return array<string, array{string}> heading => the first block of PHP below it */
	public static function blocks(): array
	{
		preg_match_all('/^## (\w+)$(?:(?!^## ).)*?^```php\n(.*?)^```$/ms', (string) file_get_contents(__DIR__ . '/../README.md'), $found, PREG_SET_ORDER);
		return array_combine(array_column($found, 1), array_map(static fn (array $block) => [$block[2]], $found));
	}

	public function testTheBlocksAreFound(): void
	{
		$this->assertSame(['Use', 'Doctrine', 'Laravel'], array_keys(self::blocks()));
	}

	#[DataProvider('blocks')]
	public function testBlock(string $code): void
	{
		$server = Server::fresh('sqlite');
		$pdo = $server->connect();
		$pdo->exec('CREATE TABLE account (id INTEGER PRIMARY KEY, cents BIGINT NOT NULL)');
		$pdo->exec('INSERT INTO account (id, cents) VALUES (7, 1000)');
		$names = ['pdo' => $pdo];
		if (str_contains($code, 'Doctrine')) {
			$names['connection'] = DriverManager::getConnection(['driver' => 'pdo_sqlite', 'path' => substr($server->dsn, 7)]);
		}
		if (str_contains($code, 'Illuminate')) {
			$this->startLaravel(substr($server->dsn, 7));
			class_alias(ReadmeAccount::class, 'Account');
		}
		$run = function (int $fence) use ($code, $names): void {
			(static function (string $code, array $names, int $fence): void {
				extract($names);
				eval($code);
			})($code, $names, $fence);
		};
		if (str_contains($code, 'Fenced::on($pdo)')) {
			$redis = Locks::server();
			$code = str_replace('Fenced::on($pdo)', 'Fenced::on($pdo, $redis->client())', $code);
			eval($code);
			(new FenceGuard($pdo))->claim('account:7', FenceGuard::MAX_FENCE);
			try {
				eval($code);
				$this->fail('the stale fence was let through');
			} catch (StaleFenceException) {
				$this->assertSame(900, (int) $pdo->query('SELECT cents FROM account')->fetchColumn());
			}
			return;
		}
		$run(10);
		$run(20);
		try {
			$run(15);
			$this->fail('the stale fence was let through');
		} catch (StaleFenceException $exception) {
			$this->assertSame(20, $exception->largest);
		}
		$this->assertSame(800, (int) $pdo->query('SELECT cents FROM account')->fetchColumn());
	}

	private function startLaravel(string $file): void
	{
		$container = new Container();
		$manager = new Manager($container);
		$manager->addConnection(['driver' => 'sqlite', 'database' => $file]);
		$manager->bootEloquent();
		$container->instance('db', $manager->getDatabaseManager());
		Facade::setFacadeApplication($container);
	}
}

final class ReadmeAccount extends Model
{
	public $timestamps = false;
	protected $table = 'account';
	protected $guarded = [];
}
