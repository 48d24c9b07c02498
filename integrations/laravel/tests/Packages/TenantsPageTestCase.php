<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Packages;

use Closure;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Filesystem\Filesystem;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;

/**
 * Runs the application of docs/laravel/tenants.md, with the code of that page, in real web servers and workers.
 * Its sessions, cache and queue are in Redis. Each of its two tenants has a wallet 7, and they share workshop 1.
 */
abstract class TenantsPageTestCase extends DatabaseTestCase
{
	/** The IDs of the two tenants. */
	protected const TENANTS = [];

	/** The base class of the tenant's model, with what it implements and its body. */
	protected const TENANT_MODEL = '';

	/** The method that runs a closure in a tenant. */
	protected const ENTER = '';

	/** The middleware of the tenants' routes. */
	protected const MIDDLEWARE = '';

	/** The beginning of the page's block of commands. */
	protected const COMMANDS = '';

	/** The page must not depend on this name, because an application's tests have another one. */
	protected const CENTRAL = 'main';

	/** The package's trait for a central model. */
	protected const ON_CENTRAL = '';

	/** Whether the locks have the store "locks". Otherwise, they share the default one with the cache and the sessions. */
	protected const HAS_OWN_STORE = true;

	/** @var list<CounterDatabase> */
	private array $tenants = [];

	private string $folder;

	/** @var list<Process> */
	private array $started = [];

	/** @return array<string, mixed> what the package's own manual lets the reader configure */
	abstract protected function packageSettings(): array;

	/** @return string the code that the application runs while it boots */
	abstract protected function packageCode(): string;

	abstract protected function registerTenant(string $id, string $domain, string $database): void;

	protected function setUp(): void
	{
		parent::setUp();
		$this->database = new CounterDatabase('pgsql');
		$timestamps = 'created_at TIMESTAMP, updated_at TIMESTAMP';
		$this->database->pdo->exec("CREATE TABLE workshops (id INT PRIMARY KEY, seats INT, $timestamps)");
		$this->database->pdo->exec('INSERT INTO workshops VALUES (1, 100)');
		foreach (static::TENANTS as $number => $id) {
			$tenant = $this->tenants[] = new CounterDatabase('pgsql');
			$tenant->pdo->exec("CREATE TABLE wallets (id INT PRIMARY KEY, cents INT, $timestamps)");
			$tenant->pdo->exec('INSERT INTO wallets VALUES (7, 10000)');
			$this->registerTenant($id, "tenant$number.test", $tenant->name);
		}
		$this->writeApplication();
	}

	protected function tearDown(): void
	{
		array_map(static fn (Process $process) => $process->end(), $this->started);
		$this->tenants = [];
		(new Filesystem())->deleteDirectory($this->folder);
		parent::tearDown();
	}

	public function testRacingRequestsAndJobsLoseNoUpdate(): void
	{
		// Each worker meets central work and the tenants in another order, and first uses the sessions' store.
		foreach ([['-', 0, 1], [0, 1, '-'], [1, '-', 0]] as $number => $order) {
			foreach ($order as $tenant) {
				$this->command("test:queue $tenant first$number use 1");
			}
		}
		foreach (['0 default fee', '- default seat', '1 default seat', '1 default fee', '0 default seat'] as $jobs) {
			$this->command("test:queue $jobs 1 2 3 4 1");
		}
		$servers = [$this->serve(), $this->serve(), $this->serve()];
		foreach ([0, 1, 2] as $number) {
			$this->work("first$number,default");
		}
		$requests = [];
		foreach (range(10, 21) as $booking) {
			$server = $servers[$booking % 3];
			$requests['wallet'][$booking % 2][] = $this->send($server, $booking % 2, 'wallets/7/withdraw');
			$requests['seat'][] = $this->send($server, $booking % 2, "seats/$booking");
		}
		// A busy machine may make a request give up, but not all of them.
		$served = function (array $requests): int {
			$statuses = array_map(self::statusOf(...), $requests);
			$this->assertSame([], array_diff($statuses, [200, 409]), $this->log());
			$this->assertContains(200, $statuses);
			return count(array_keys($statuses, 200));
		};
		$cents = array_map(static fn (array $own): int => 10000 - 100 * (4 + $served($own)), $requests['wallet']);
		$seats = 100 - 3 * 4 - $served($requests['seat']);
		$this->finishJobs();
		$this->assertSame([$cents[0], $cents[1], $seats], $this->rows(), $this->log());
		$this->assertCount(24, preg_grep('/[[:alnum:]]{40}$/', $this->redis()->keys("$this->id:*")), 'the sessions');
	}

	public function testAJobKeepsOutTheRequestsOfItsOwnTenantOnly(): void
	{
		$server = $this->serve();
		$this->command('test:queue 0 default fee 1');
		$this->whilePaused(fn (array $pause) => $this->work('default', $pause), 600, function () use ($server): void {
			$this->assertSame(409, self::statusOf($this->send($server, 0, 'wallets/7/withdraw')));
			$this->assertSame(200, self::statusOf($this->send($server, 1, 'wallets/7/withdraw')));

			$this->assertStringStartsWith("free\nlooked under", $this->command('redislock:inspect wallet:7'));
			$commands = explode("\n", trim(self::block(static::COMMANDS)));
			$output = array_map(fn (string $line) => $this->command(substr($line, strlen('php artisan '))), $commands);
			$this->assertStringContainsString("\nheld for", $output[0]);
			$this->assertCount(3, $output);
		});
		$this->finishJobs();
		$this->assertSame([9900, 9900, 100], $this->rows());
	}

	#[TestWith(['fee 1', 0, 'wallets/7/withdraw', [9800, 10000, 100]])]
	#[TestWith(['seat 1', 1, 'seats/1', [10000, 10000, 98]])]
	public function testARequestOvertakesAPausedJob(string $job, int $tenant, string $path, array $rows): void
	{
		$server = $this->serve();
		$this->command("test:queue 0 default $job");
		$this->whilePaused(
			fn (array $pause) => $this->work('default', $pause),
			1,
			fn () => $this->until(fn () => self::statusOf($this->send($server, $tenant, $path)) === 200),
		);
		$this->finishJobs();
		$this->assertSame($rows, $this->rows());
		$this->assertMatchesRegularExpression('/StaleFenceException|LostException/', $this->log());
	}

	#[TestWith(['0 default fee 1', 'wallets/7/withdraw', [9900, 10000, 100]])]
	#[TestWith(['1 default seat 1', 'seats/1', [10000, 10000, 99]])]
	#[TestWith(['- default seat 1', 'seats/1', [10000, 10000, 99]])]
	public function testAJobOvertakesAPausedRequest(string $job, string $path, array $rows): void
	{
		$request = null;
		$send = function (array $pause) use ($path, &$request): Process {
			$server = $this->serve($pause);
			$request = $this->send($server, 0, $path);
			return $server;
		};
		$this->whilePaused($send, 1, function () use ($job): void {
			$this->command("test:queue $job");
			$this->work('default');
			$this->finishJobs();
		});
		$this->assertSame([500, $rows], [self::statusOf($request), $this->rows()]);
	}

	#[TestWith(['redis'])]
	#[TestWith(['sync'])]
	public function testTheCentralCommandChargesEachTenantOnce(string $queue): void
	{
		$this->command('fees:charge', ['QUEUE_CONNECTION' => $queue]);
		$this->command('fees:charge', ['QUEUE_CONNECTION' => $queue]);
		$this->work('default');
		$this->finishJobs();
		$this->assertSame([9900, 9900, 100], $this->rows());
		$this->assertSame([], preg_grep('/\.(WARNING|ERROR)/', explode("\n", $this->log())));
	}

	public function testThePagesTestOfABusyLock(): void
	{
		$command = [
			...$this->php(), 'vendor/bin/phpunit', '--no-configuration', '--do-not-cache-result', 'BusyWallet.php',
		];
		$environment = ['APP_ENV' => 'testing', 'LOCKS_DRIVER' => 'array', 'TEST_ENTER' => static::ENTER];
		$test = $this->start($command, $environment);
		$this->assertSame(0, $test->wait(), $test->output() . $this->log());
		$this->assertStringContainsString('OK (1 test', $test->output());
		$this->assertSame([9900, 10000, 100], $this->rows());
	}

	/** Returns the page's block that begins with that text. */
	protected static function block(string $start): string
	{
		$page = (string) file_get_contents(__DIR__ . '/../../../../docs/laravel/tenants.md');
		$pattern = '/^```\w+\n((?:<\?php\n)?' . preg_quote($start, '/') . '.*?)^```$/ms';
		self::assertSame(1, preg_match_all($pattern, $page, $blocks), $start);
		return $blocks[1][0];
	}

	private function writeApplication(): void
	{
		$this->folder = "$_SERVER[TEST_WORK]/$this->id";
		$files = new Filesystem();
		$files->copyDirectory(__DIR__ . '/tenants', $this->folder);
		symlink("$_SERVER[TEST_APPLICATION]/vendor", "$this->folder/vendor");
		foreach (['app/Jobs', 'app/Models', 'config', 'bootstrap/cache', 'storage/framework/views'] as $folder) {
			$files->ensureDirectoryExists("$this->folder/$folder");
		}
		$model = static fn (string $name, string $base): string =>
			"<?php namespace App\\Models; class $name extends $base";
		$with = static fn (string $body): string => '\\' . Model::class . " { $body; }";
		$command = str_replace('->run(', '->' . static::ENTER . '(', self::block('// routes/console.php'));
		$contents = [
			'composer.json' => '{"autoload": {"psr-4": {"App\\\\": "app/"}}}',
			'.env' => (static::HAS_OWN_STORE ? self::block('# .env') : '') . 'DB_CONNECTION=' . self::CENTRAL,
			'config/redislock.php' => '<?php return [' . self::block('// config/redislock.php')
				. "'store' => env('REDISLOCK_STORE'), 'fenced' => ['lease' => (int) env('TEST_LEASE', 600)]];",
			'config/cache.php' => "<?php return ['stores' => [" . self::block('// config/cache.php') . ']];',
			'settings.php' => '<?php return ' . var_export($this->settings() + $this->packageSettings(), true) . ';',
			'package.php' => '<?php ' . $this->packageCode(),
			'app/Models/Tenant.php' => $model('Tenant', static::TENANT_MODEL),
			'app/Models/Wallet.php' => $model('Wallet', $with('protected $connection = "tenant"')),
			'app/Models/Workshop.php' => $model('Workshop', $with('use \\' . static::ON_CENTRAL)),
			'app/Jobs/ChargeFee.php' => self::block('// app/Jobs/ChargeFee.php'),
			'app/Seats.php' => self::block('// app/Seats.php'),
			'routes.php' => '<?php Route::middleware(' . static::MIDDLEWARE . '::class)->group(function () {'
				. self::block('// routes/tenant.php') . "require __DIR__ . '/seats.php'; });",
			'busy-test.php' => '<?php '
				. str_replace('->run(', '->' . static::ENTER . '(', self::block('// in a test')),
			'console.php' => "<?php $command \$enter = '" . static::ENTER . "'; require __DIR__ . '/jobs.php';",
		];
		foreach ($contents as $path => $text) {
			file_put_contents("$this->folder/$path", $text);
		}
	}

	/** @return array<string, mixed> */
	private function settings(): array
	{
		$redis = ['host' => '127.0.0.1', 'port' => $_SERVER['TEST_REDIS_PORT']];
		return [
			'app.key' => config('app.key'),
			'auth.guards.web' => ['driver' => 'everybody'],
			'cache.default' => 'redis',
			'database.default' => self::CENTRAL,
			'database.connections' => [self::CENTRAL => $this->database->settings()],
			'database.redis' => [
				'client' => 'phpredis',
				'options' => ['prefix' => "$this->id:"],
				'default' => $redis,
				'cache' => ['database' => 1] + $redis,
			],
			'logging.default' => 'single',
			'logging.channels.single.path' => "$this->folder/log",
			'queue.failed.driver' => 'null',
			'session.driver' => 'redis',
		];
	}

	/** @param array<string, string> $environment */
	private function start(array $command, array $environment = []): Process
	{
		$environment += ['APP_ENV' => 'production', 'QUEUE_CONNECTION' => 'redis'] + $this->environment() + getenv();
		return $this->started[] = new Process($command, $this->folder, $environment);
	}

	private function command(string $line, array $environment = []): string
	{
		$process = $this->start([...$this->php(), 'index.php', ...str_getcsv($line, ' ', "'", '')], $environment);
		$this->assertSame(0, $process->wait(), $process->output() . $this->log());
		return $process->output();
	}

	private function work(string $queues, array $environment = []): Process
	{
		$arguments = ['index.php', 'queue:work', "--queue=$queues", '--sleep=0.1'];
		return $this->start([...$this->php(), ...$arguments], $environment);
	}

	/** Starts a web server with one process. */
	private function serve(array $environment = []): Process
	{
		$server = $this->start([...$this->php(), '-S', '127.0.0.1:0', 'index.php'], $environment);
		$this->until(static fn (): bool => str_contains($server->output(), ') started'));
		return $server;
	}

	private function send(Process $server, int $tenant, string $path): Process
	{
		preg_match('~http://127\.0\.0\.1:\d+~', $server->output(), $address);
		$options = ['-H', "Host: tenant$tenant.test", '-H', 'Accept: application/json', '-w', '%{http_code}'];
		return $this->start(['curl', '-sd', '', '--noproxy', '*', ...$options, "$address[0]/$path"]);
	}

	private static function statusOf(Process $request): int
	{
		$request->wait();
		return (int) substr($request->output(), -3);
	}

	/**
	 * Runs $meanwhile while a holder is stopped between its read and its write.
	 *
	 * @param Closure(array<string, string>): Process $start starts the holder's process with these variables
	 */
	private function whilePaused(Closure $start, int $lease, Closure $meanwhile): void
	{
		touch("$this->folder/pause");
		$holder = $start(['TEST_PAUSE' => "$this->folder/pause", 'TEST_LEASE' => "$lease"]);
		$this->until(static fn (): bool => str_contains((string) file_get_contents("/proc/$holder->pid/stat"), ') T '));
		$meanwhile();
		$holder->signal(SIGCONT);
	}

	private function finishJobs(): void
	{
		// One call sees all queues at the same moment, so it misses no job that moves between two of them.
		$redis = $this->redis();
		$hasJobs = '/:queues:\w+(:delayed|:reserved)?$/';
		$this->until(fn (): bool => preg_grep($hasJobs, $redis->keys("$this->id:*")) === []);
	}

	/** @return list<int> the cents of both tenants' wallets, and the free seats */
	private function rows(): array
	{
		$cents = static fn (CounterDatabase $one): int => $one->pdo->query('SELECT cents FROM wallets')->fetchColumn();
		return [...array_map($cents, $this->tenants), ...$this->column('SELECT seats FROM workshops')];
	}

	private function log(): string
	{
		return implode('', preg_grep('/^\[/', @file("$this->folder/log") ?: []));
	}
}
