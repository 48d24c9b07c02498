<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Console;

use Illuminate\Filesystem\Filesystem;
use PDO;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Tests\Support\Php;

/** `redislock:install` and `about` in an application that has Laravel's default configuration. */
final class InstallTest extends TestCase
{
	private const ENV = "APP_ENV=local\nCACHE_STORE=database\n";
	private const LINE = "REDISLOCK_STORE=redis\n";
	private const STORES = "['stores' => ['locks' => ['driver' => 'redislock', 'connection' => 'cache']]]";

	private const PHPUNIT = <<<'XML'
		<phpunit>
		    <php>
		        <env name="CACHE_STORE" value="array"/>
		    </php>
		</phpunit>
		XML;

	private string $folder;

	protected function setUp(): void
	{
		$this->folder = $_SERVER['TEST_WORK'] . '/install-' . bin2hex(random_bytes(4));
		$this->write([
			'.env' => self::ENV,
			'artisan' => file_get_contents("{$_SERVER['TEST_APPLICATION']}/artisan"),
			'bootstrap/app.php' => '<?php return Illuminate\Foundation\Application::configure(dirname(__DIR__))'
				. "->withRouting(commands: __DIR__ . '/../routes/console.php')->withExceptions()->create();",
			'bootstrap/cache/.keep' => '',
			'composer.json' => '{"autoload": {"psr-4": {"App\\\\": "app/"}}}',
			'config/.keep' => '',
			'database/database.sqlite' => '',
			'phpunit.xml' => self::PHPUNIT,
			'routes/console.php' => '<?php',
			'storage/framework/views/.keep' => '',
		]);
		// Laravel does not discover the provider of Composer's root package.
		if (is_file($providers = "{$_SERVER['TEST_APPLICATION']}/bootstrap/providers.php")) {
			copy($providers, "$this->folder/bootstrap/providers.php");
		}
		symlink("{$_SERVER['TEST_APPLICATION']}/vendor", "$this->folder/vendor");
	}

	protected function tearDown(): void
	{
		(new Filesystem())->deleteDirectory($this->folder);
	}

	public function testANewApplicationNeedsNothingElseAndASecondRunChangesNothing(): void
	{
		$this->write(['database/migrations/2020_01_01_000000_unfinished.php' => '<?php exit(9);']);
		$output = $this->install();
		$this->assertStringContainsString("Schedule::command('redislock:clean-up')->daily();", $output);
		$this->assertStringContainsString('Restart any running workers', $output);
		$this->assertStringContainsString('no-persistence', $output, 'doctor has seen the server');
		$this->assertSame([self::ENV . self::LINE, true], [$this->read('.env'), $this->hasTable()]);
		$element = '    <env name="REDISLOCK_STORE" value=""/>';
		$this->assertSame(str_replace('</php>', "$element\n    </php>", self::PHPUNIT), $this->read('phpunit.xml'));
		$this->assertSame('1 Illuminate\Cache\DatabaseLock', $this->evaluate(<<<'PHP'
			$isInRedis = fn () => app(RedisLock\Client::class)->inspect('a')['held'];
			echo RedisLock\Laravel\Fenced::writes('a')->run($isInRedis), ' ', Cache::lock('a')::class;
			PHP));

		$this->write(['routes/console.php' => "<?php Schedule::command('redislock:clean-up')->daily();"]);
		$files = $this->files();
		$this->assertStringNotContainsString('Schedule::command', $this->install());
		$this->assertSame($files, $this->files());
	}

	public function testItWarnsIfTheLocksStayOnThisMachineAlthoughPhpIniNamesAnotherHost(): void
	{
		$this->assertStringNotContainsString('ini-differs', $this->install());
		// Nothing connects to this name, or looks it up.
		file_put_contents($ini = Php::scanFolder() . '/server.ini', 'redislock.servers = "redis://shared.invalid"');
		try {
			$this->assertMatchesRegularExpression('/^warning +ini-differs .* shared\.invalid/m', $this->install());
		} finally {
			unlink($ini);
		}
	}

	public function testDoctorFindsNothingInTheInstalledApplication(): void
	{
		$this->install();
		$this->write(['.env' => "APP_ENV=production\n" . self::LINE]);
		$report = json_decode($this->artisan(1, 'redislock', 'doctor', '--strict', '--json'), true);
		// The tests' server saves nothing, and nothing else may be found.
		$this->assertSame(['no-persistence'], array_column($report['findings'], 'id'));
	}

	public static function envFiles(): iterable
	{
		yield 'CRLF' => ["APP_ENV=local\r\nA=1\r\n", "REDISLOCK_STORE=redis\r\n"];
		yield 'a byte order mark, no last line break' => ["\u{FEFF}APP_ENV=local\nA='1'", "\n" . self::LINE];
		yield 'a comment' => ["APP_ENV=local\n# REDISLOCK_STORE=other", "\n" . self::LINE];
		yield 'an empty value' => ["APP_ENV=local\nREDISLOCK_STORE=\"\"\n", self::LINE];
		yield 'inside another value' => ["APP_ENV=local\nA=\"\nREDISLOCK_STORE=other\n\"\n", self::LINE];
	}

	#[DataProvider('envFiles')]
	public function testItOnlyAppendsToTheEnvFile(string $before, string $added): void
	{
		$this->write(['.env' => $before]);
		$this->install();
		$this->assertSame($before . $added, $this->read('.env'));
		$this->assertSame('redis', $this->evaluate("echo config('redislock.store');"));
	}

	public static function applicationsWithLocks(): iterable
	{
		$stores = ['config/cache.php' => '<?php return ' . self::STORES . ';'];
		$env = static fn (string $line): array => ['.env' => "$line\nAPP_ENV=local\n"];
		yield 'a Redis cache' => [$env('CACHE_STORE="redis"') + $stores, 0, 'store "redis"'];
		yield 'a chosen store' => [$env("\u{FEFF}export REDISLOCK_STORE='redis'") + $stores, 0, 'store "redis"'];
		yield 'a chosen store without Redis' => [$env('REDISLOCK_STORE=file'), 1, 'already names one'];
		yield 'IDs by prefix' => [$env('REDISLOCK_FENCE_BY_PREFIX=true') + $stores, 1, 'earlier IDs'];
		yield 'a fixed setting' => [['config/redislock.php' => "<?php return ['store' => null];"], 1, 'does not read'];
	}

	#[DataProvider('applicationsWithLocks')]
	public function testItLeavesTheStoreAlone(array $files, int $status, string $message): void
	{
		$this->write($files);
		$env = $this->read('.env');
		$this->assertStringContainsString($message, $this->install($status));
		$this->assertSame([$env, self::PHPUNIT], [$this->read('.env'), $this->read('phpunit.xml')]);
	}

	public function testItLeavesLocalLocksAloneIfFencedJobsCouldAlreadyRun(): void
	{
		$this->artisan(0, 'vendor:publish', '--tag=redislock-migrations');
		$this->artisan(0, 'migrate');
		$this->assertStringContainsString('Stop your workers', $this->install(1));
		$this->assertSame([self::ENV, self::PHPUNIT], [$this->read('.env'), $this->read('phpunit.xml')]);
	}

	public function testItPrefersAStoreWithOurDriver(): void
	{
		$this->write(['config/cache.php' => '<?php return ' . self::STORES . ';']);
		$this->install();
		$this->assertSame(self::ENV . "REDISLOCK_STORE=locks\n", $this->read('.env'));
	}

	public function testACachedConfigurationIsLeftForTheUserToRebuild(): void
	{
		$this->artisan(0, 'config:cache');
		$cached = $this->read('bootstrap/cache/config.php');
		$this->assertStringContainsString('The configuration is cached', $this->install(1));
		$this->assertStringContainsString('already names one', $this->install(1));
		$this->assertSame(self::ENV . self::LINE, $this->read('.env'));
		$this->assertSame($cached, $this->read('bootstrap/cache/config.php'));
		$this->artisan(0, 'config:cache');
		$this->install();
	}

	#[TestWith(["\u{FEFF}REDISLOCK_STORE=\"locks\"\r\n"])]
	#[TestWith(["CACHE_STORE=redis # since today\n"])]
	public function testAnOutdatedCacheDoesNotHideAChoice(string $env): void
	{
		$this->artisan(0, 'config:cache');
		$this->write(['.env' => $env]);
		$this->assertStringContainsString('config:cache', $this->install(1));
		$this->assertSame($env, $this->read('.env'));
	}

	public function testAnEnvFileThatLaravelCouldNotReadIsNotChanged(): void
	{
		$this->artisan(0, 'config:cache');
		$this->write(['.env' => 'A="1']);
		$this->assertStringContainsString('cannot be changed', $this->install(1));
		$this->assertSame('A="1', $this->read('.env'));
	}

	public function testProductionNeedsAConfirmationAndMayHaveNoEnvFile(): void
	{
		unlink("$this->folder/.env");
		$this->assertStringContainsString('cancelled', $this->install(1));
		$this->assertSame([[], false], [$this->migrations(), $this->hasTable()]);
		$this->assertStringContainsString('variable REDISLOCK_STORE=redis', $this->install(1, '--force'));
		$this->assertSame([false, true], [is_file("$this->folder/.env"), $this->hasTable()]);
	}

	public function testTheMigrationCanBeDeclinedAndIsOnlyPublishedOnce(): void
	{
		$command = ['sh', '-c', 'echo no | "$@"', 'sh', ...Php::command(), 'artisan', 'redislock:install'];
		$process = new Process($command, $this->folder, $this->environment());
		$process->wait();
		$this->assertStringContainsString('Run "php artisan migrate"', $process->output());
		$this->assertFalse($this->hasTable());
		rename($this->migrations()[0], $renamed = "$this->folder/database/migrations/2020_01_01_000000_fences.php");
		$this->install();
		$this->assertSame([[$renamed], true], [$this->migrations(), $this->hasTable()]);
	}

	public function testASchemaDumpNeedsNoMigration(): void
	{
		$this->write(['database/schema/sqlite-schema.sql' => 'CREATE TABLE "redislock_fences" (resource BLOB);']);
		$this->assertStringContainsString('is empty, run: php artisan migrate', $this->install());
		$this->assertSame([], $this->migrations());
	}

	#[TestWith([''])]
	#[TestWith(['CREATE TABLE "redislock_fences" (resource BLOB);'])]
	public function testASchemaDumpEmptiesNoTableAndNeitherDoesTheAdvice(string $more): void
	{
		$table = 'DROP TABLE IF EXISTS orders; CREATE TABLE orders (id INT);';
		$migrations = 'CREATE TABLE migrations (id INTEGER PRIMARY KEY, migration TEXT, batch INT);';
		$this->write(['database/schema/sqlite-schema.sql' => $table . $migrations . $more]);
		$pdo = new PDO("sqlite:$this->folder/database/database.sqlite");
		$pdo->exec("$table INSERT INTO orders VALUES (1)");
		$this->assertSame(1, preg_match('/To keep its tables, run: php artisan (.+)/', $this->install(), $advice));
		$this->assertFalse($this->hasTable());
		$this->artisan(0, ...explode(' ', str_replace("'", '', $advice[1])));
		$this->artisan(0, 'migrate');
		$this->assertSame([true, 1], [$this->hasTable(), $pdo->query('SELECT count(*) FROM orders')->fetchColumn()]);
	}

	public function testTheFilesOfANewCloneGetTheVariableToo(): void
	{
		$this->write(['.env.example' => self::ENV, 'phpunit.dist.xml' => self::PHPUNIT]);
		$this->install();
		$this->assertSame(self::ENV . self::LINE, $this->read('.env.example'));
		$this->assertStringContainsString('<env name="REDISLOCK_STORE" value=""/>', $this->read('phpunit.dist.xml'));
	}

	public function testAnEmptyVariableThatOverridesTheStoreIsAProblem(): void
	{
		$command = ['env', 'REDISLOCK_STORE=', ...Php::command(), 'artisan', 'redislock:install', '--no-interaction'];
		$process = new Process($command, $this->folder, $this->environment());
		$this->assertSame(1, $process->wait());
		$this->assertStringContainsString('overrides that line', $process->output());
	}

	public function testAFailedMigrationFailsTheCommandButNotItsOtherSteps(): void
	{
		$this->write(['database/database.sqlite' => str_repeat('no database', 100)]);
		$this->assertStringContainsString('The migration has failed', $this->install(1));
		$this->assertSame(self::ENV . self::LINE, $this->read('.env'));
	}

	public function testAbout(): void
	{
		$this->write(['.env' => self::ENV . self::LINE]);
		$settings = ['store' => 'redis', 'store_driver' => 'redis', 'fenced_connections' => 'sqlite'];
		$this->assertSame(
			['extension' => phpversion('redislock')] + $settings,
			json_decode($this->artisan(0, 'about', '--only=redislock', '--json'), true)['redislock'],
		);
	}

	private function install(int $status = 0, string ...$options): string
	{
		return $this->artisan($status, 'redislock:install', '--no-interaction', ...$options);
	}

	private function artisan(int $status, string ...$words): string
	{
		return $this->php($status, 'artisan', ...$words);
	}

	private function evaluate(string $code): string
	{
		return $this->php(0, '-r', Process::EVALUATE, $code);
	}

	private function php(int $status, string ...$words): string
	{
		$process = new Process([...Php::command(), ...$words], $this->folder, $this->environment());
		$this->assertSame($status, $process->wait(), $process->output());
		return $process->output();
	}

	/** Redis is not in .env, so that no test can reach the default server. */
	private function environment(): array
	{
		$redis = ['REDIS_HOST' => '127.0.0.1', 'REDIS_PORT' => $_SERVER['TEST_REDIS_PORT']];
		return Php::environment() + $redis + ['PATH' => getenv('PATH'), 'APP_NAME' => basename($this->folder)];
	}

	private function write(array $files): void
	{
		foreach ($files as $name => $content) {
			(new Filesystem())->ensureDirectoryExists(dirname("$this->folder/$name"));
			file_put_contents("$this->folder/$name", $content);
		}
	}

	private function read(string $name): string
	{
		return file_get_contents("$this->folder/$name");
	}

	private function files(): array
	{
		return [$this->read('.env'), $this->read('phpunit.xml'), $this->migrations()];
	}

	private function migrations(): array
	{
		return glob("$this->folder/database/migrations/*");
	}

	private function hasTable(): bool
	{
		$sql = "SELECT count(*) FROM sqlite_master WHERE name = 'redislock_fences'";
		return (new PDO("sqlite:$this->folder/database/database.sqlite"))->query($sql)->fetchColumn() === 1;
	}
}
