<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Console;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Symfony\Console\ToolCommand;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Support\Php;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Output\NullOutput;

/** How `bin/console redislock` runs the CLI. */
#[Group('with-the-extension')]
final class ToolTest extends TestCase
{
	private App $app;
	private string $folder;

	protected function setUp(): void
	{
		$this->app = new App(Redis::shared(), []);
		$this->folder = Folder::make('tool');
		// For a CLI that this process starts itself.
		Environment::export(Php::environment());
	}

	protected function tearDown(): void
	{
		array_map(putenv(...), array_keys(Php::environment()));
		$this->app->stop();
	}

	public function testDoctorShowsTheVersionsOfThePackages(): void
	{
		$report = $this->app->console('redislock', 'doctor', "--path=$this->folder");
		$this->assertMatchesRegularExpression('~^versions extension .*, redislock/pdo \S~m', $report);
	}

	public function testDoctorOnlyMentionsAPhpIniThatNamesAnotherServer(): void
	{
		$severity = function (): ?string {
			$report = json_decode($this->app->console('redislock', 'doctor', '--json', "--path=$this->folder"), true);
			return array_column($report['findings'], 'severity', 'id')['ini-differs'] ?? null;
		};
		$this->assertNull($severity());
		// Nothing connects to this name, or looks it up.
		file_put_contents($ini = Php::scanFolder() . '/server.ini', 'redislock.servers = "redis://shared.invalid"');
		try {
			$this->assertSame('warning', $severity());
		} finally {
			unlink($ini);
		}
	}

	public function testOnlyDoctorGetsTheApplicationsTimeout(): void
	{
		$doctor = function (array $settings): string {
			$this->app->stop();
			$this->app = new App(Redis::shared(), ['redislock' => $settings + ['dsn' => '%env(REDISLOCK_DSN)%']]);
			try {
				return $this->app->console('redislock', 'doctor', '--json', "--path=$this->folder");
			} catch (\RuntimeException $failure) {
				return $failure->getMessage();
			}
		};
		$this->assertStringContainsString('timeout (40 s) is not shorter', $doctor(['timeout' => 40]));
		$environment = $this->app->console('redislock', 'run', 'doctor', 'env');
		$this->assertStringNotContainsString('REDISLOCK_TIMEOUTS', $environment);
		$report = $doctor(['timeout' => 40, 'messenger' => ['ttl' => 600], 'dsn' => '%env(REDISLOCK_DSN)%?max_wait=2']);
		$this->assertStringContainsString('"setting-ignored"', $report);
		$this->assertStringNotContainsString('"timeout-lease"', $report);
	}

	public function testALockMayBeNamedDoctor(): void
	{
		$client = new Client(str_replace('redislock+', '', $this->app->redis->dsn), timeout: 30.0);
		$lock = $client->lock('doctor', 600.0);
		$fence = $lock->acquire();
		$this->assertStringContainsString("$fence", $this->app->console('redislock', 'inspect', 'doctor'));
		$lock->release();
	}

	public function testRunAcceptsTheOptionsOfFlockAlthoughTheConsoleHasItsOwnN(): void
	{
		foreach (['-n', '-xn'] as $options) {
			$this->assertSame("ran\n", $this->app->console('redislock', 'run', $options, 'cron', 'echo', 'ran'));
		}
	}

	public function testHelpDescribesTheCommandThatWasNamed(): void
	{
		$this->assertStringContainsString('--waiting', $this->app->console('redislock', 'ls', '--help'));
		$this->assertStringContainsString('console redislock help COMMAND', $this->app->console('redislock', '--help'));
	}

	public function testAStartUpWarningOfTheCliStaysOutOfTheOutput(): void
	{
		$settings = "extension=missing\ndisplay_errors=1\ndisplay_startup_errors=1\nerror_log=$this->folder/log";
		file_put_contents($ini = Php::scanFolder() . '/warning.ini', $settings);
		try {
			$this->assertSame("data\n", $this->app->console('redislock', 'run', 'warning', 'echo', 'data'));
		} finally {
			unlink($ini);
		}
		$this->assertStringContainsString('missing', (string) file_get_contents("$this->folder/log"));
	}

	/** If the command called exit() here, the status of the job would end PHPUnit with a failure. */
	public function testCodeThatCallsTheCommandGetsControlBack(): void
	{
		// The source of this input has been deleted, like that of a StringInput in a deleted release.
		$file = "$this->folder/input.php";
		file_put_contents($file, '<?php return new class extends ' . ArgvInput::class . ' {};');
		[$original, $_SERVER['argv']] = [$_SERVER['argv'], ['redislock', 'run', 'back', '--', 'sh', '-c', 'exit 7']];
		try {
			$inputs = [new ArgvInput(), require $file];
			unlink($file);
			foreach ($inputs as $input) {
				$this->assertSame(7, (new ToolCommand($this->app->redis->dsn, null))->run($input, new NullOutput()));
			}
		} finally {
			$_SERVER['argv'] = $original;
		}
	}

	public function testRunSurvivesTheDeletionOfItsRelease(): void
	{
		$autoload = (string) getenv('AUTOLOAD');
		$original = dirname($autoload, 2);
		// The copy is beside the original, because its autoloader has relative paths to the package.
		$release = "$original-release-" . bin2hex(random_bytes(4));
		exec('cp -a ' . escapeshellarg($original) . ' ' . escapeshellarg($release));
		putenv("AUTOLOAD=$release/vendor/autoload.php");
		try {
			$this->assertSame('', $this->app->console('redislock', 'run', 'deploy', '--', 'rm', '-rf', $release));
		} finally {
			putenv("AUTOLOAD=$autoload");
			exec('rm -rf ' . escapeshellarg($release));
		}
	}
}
