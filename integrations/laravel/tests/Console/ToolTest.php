<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Console;

use Illuminate\Support\Facades\Cache;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Console\ToolCommand;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\Laravel\Tests\Support\Process;

/**
 * How `artisan redislock` runs the CLI.
 *
 * Only doctor gets the timeouts of config/redislock.php. The tool's other commands use those of php.ini.
 */
final class ToolTest extends ApplicationTestCase
{
	/** Without a size, the console itself would need proc_open(). */
	protected function environment(): array
	{
		return parent::environment() + ['COLUMNS' => '120', 'LINES' => '50'];
	}

	#[Group('installed')]
	public function testDoctorShowsTheVersionsOfThePackages(): void
	{
		$doctor = $this->artisanProcess('redislock', 'doctor');
		$doctor->wait();
		$this->assertMatchesRegularExpression('~^versions extension .*, redislock/laravel \S~m', $doctor->output());
	}

	public function testHelpDescribesTheCommandThatWasNamed(): void
	{
		$cases = ['ls --help' => '--waiting', 'run -h' => '--at-least', '--help' => 'artisan redislock help COMMAND'];
		$cases['--env testing ls --help'] = '--waiting';
		foreach ($cases as $line => $expected) {
			$help = $this->artisanProcess('redislock', ...explode(' ', $line));
			$this->assertSame(0, $help->wait());
			$this->assertStringContainsString($expected, $help->output());
		}
	}

	public function testHelpWorksOnAHostThatHasDisabledProcOpen(): void
	{
		$help = $this->phpProcess('-d', 'disable_functions=proc_open', 'artisan', 'redislock', 'ls', '--help');
		$this->assertSame(0, $help->wait(), $help->output());
		$this->assertStringContainsString('artisan redislock help COMMAND', $help->output());
	}

	public function testCodeThatCallsTheCommandGetsControlBack(): void
	{
		$caller = $this->phpProcess('-r', Process::EVALUATE, <<<'PHP'
			use Symfony\Component\Console\Input\ArgvInput;

			$line = ['artisan', 'redislock', 'run', getenv('TEST_QUEUE'), '--', 'sh', '-c', 'exit 7'];
			echo Artisan::handle(new ArgvInput($line));

			// The source of this input has been deleted, like that of a StringInput in a deleted release.
			file_put_contents($file = $argv[2], '<?php class OwnInput extends ' . ArgvInput::class . ' {}');
			require $file;
			unlink($file);
			echo Artisan::handle(new OwnInput($line));
			PHP, "{$_SERVER['TEST_WORK']}/$this->id.php");
		$this->assertSame([0, '77'], [$caller->wait(), $caller->output()]);
	}

	public function testOtherCommandsAndTheSchedulerFindTheCommandByItsName(): void
	{
		$caller = $this->phpProcess('-r', Process::EVALUATE, <<<'PHP'
			$arguments = ['run', getenv('TEST_QUEUE'), '--', 'sh', '-c', 'exit 7'];
			Artisan::command('deploy', fn () => $this->call('redislock', ['arguments' => $arguments]));
			echo Artisan::call('deploy'), ' ', Schedule::command('redislock', ['doctor'])->command;
			PHP);
		$this->assertSame(0, $caller->wait(), $caller->output());
		$this->assertMatchesRegularExpression("/^7 .* redislock 'doctor'$/", $caller->output());
	}

	public function testAWebRequestCanLoadAScheduleThatNamesTheCommand(): void
	{
		$asWeb = '$_SERVER["APP_RUNNING_IN_CONSOLE"] = "false";' . Process::EVALUATE;
		$request = $this->phpProcess('-r', $asWeb, 'echo Schedule::command("redislock", ["doctor"])->command;');
		$this->assertSame(0, $request->wait(), $request->output());
		$this->assertStringEndsWith("redislock 'doctor'", $request->output());
	}

	#[TestWith(['$this->app->singletonIf("redislock", fn () => new ArrayObject())', 'ArrayObject'])]
	#[TestWith(['Schedule::command("redislock", ["doctor"])', ToolCommand::class])]
	public function testAProviderCanUseTheCommandsNameWhileItBoots(string $boot, string $service): void
	{
		$application = $this->phpProcess('-r', <<<PHP
			require 'vendor/autoload.php';
			\$app = require 'bootstrap/app.php';
			\$app->booting(fn () => \$app->register(new class (\$app) extends Illuminate\Support\ServiceProvider {
				public function boot(): void { $boot; }
			}));
			\$app->make(Illuminate\Contracts\Console\Kernel::class)->bootstrap();
			echo \$app->make('redislock')::class;
			PHP);
		$this->assertSame([0, $service], [$application->wait(), $application->output()]);
	}

	public function testRunReceivesTheOptionsOfFlockAlthoughArtisanHasItsOwnN(): void
	{
		$lock = tap(Cache::lock('cron', 600))->get();
		$lines = ['run -n' => 'already held', 'run -xn' => 'already held', '-n run' => 'after waiting'];
		foreach ($lines as $words => $message) {
			$run = $this->phpProcess(...explode(' ', "artisan redislock $words -w 0.01 -E 75 cron true"));
			$this->assertSame(75, $run->wait(), $run->output());
			$this->assertStringContainsString($message, $run->output());
		}
		$lock->release();
	}

	public function testRunDoesNotOverwriteWhatOthersHaveWrittenToItsOutputFile(): void
	{
		// The child process shares the position in the file, as another command of a shell script does.
		$code = 'pclose(popen("echo first; echo second >&2", "w"));'
			. " exit(Artisan::call('redislock', ['arguments' => ['run', '$this->id', 'echo', 'third']]));";
		$run = $this->phpProcess('-r', Process::EVALUATE, $code);
		$this->assertSame([0, "first\nsecond\nthird\n"], [$run->wait(), $run->output()]);
	}

	public function testRunReportsThatItIgnoresTheApplicationsOwnClient(): void
	{
		$code = '$own = new RedisLock\Client(Cache::getStore()->clientArguments()[0]);'
			. ' app()->instance($own::class, $own);'
			. " exit(Artisan::call('redislock', ['arguments' => ['run', ...array_slice(\$argv, 2), 'true']]));";
		$log = fn () => (string) @file_get_contents($this->environment()['TEST_LOG']);
		$this->assertSame(0, $this->phpProcess('-r', Process::EVALUATE, $code, '--prefix=own:', $this->id)->wait());
		$this->assertStringNotContainsString('own binding', $log());
		$this->assertSame(0, $this->phpProcess('-r', Process::EVALUATE, $code, $this->id)->wait());
		$this->assertStringContainsString('own binding', $log());
	}

	public function testBothSpellingsOfACommandSurviveTheSubcommandsOfConsole82(): void
	{
		$artisan = function (string ...$words): string {
			$process = $this->phpProcess(__DIR__ . '/../Support/subcommands.php', ...$words);
			$this->assertSame(0, $process->wait(), $process->output());
			return $process->output();
		};
		[$a, $b] = [tap(Cache::lock('a', 600))->get(), tap(Cache::lock('b', 600))->get()];
		$this->assertStringNotContainsString($a->owner(), $artisan('redislock', 'inspect', 'a'));
		$this->assertStringStartsWith("held by {$a->owner()}", $artisan('redislock:inspect', 'a', '--token'));
		$this->assertStringContainsString('--force', $artisan('redislock', 'release', '--help'));
		$artisan('redislock', 'release', '--force', '--yes', 'a');
		$artisan('redislock:release', 'b', $b->owner());
		$this->assertSame(0, $this->redis()->exists($this->key('a'), $this->key('b')));
	}

	public function testDoctorWithAColonNamesTheRightCommand(): void
	{
		$wrong = $this->artisanProcess('redislock:doctor', '--strict');
		$this->assertSame(2, $wrong->wait());
		$this->assertStringContainsString('php artisan redislock doctor', $wrong->output());
		$right = $this->phpProcess(__DIR__ . '/../Support/subcommands.php', 'redislock', 'doctor', '--json');
		$right->wait();
		$this->assertArrayHasKey('findings', json_decode($right->output(), true) ?? [], $right->output());
	}

	#[Group('installed')]
	public function testRunSurvivesTheDeletionOfItsRelease(): void
	{
		$release = "{$_SERVER['TEST_WORK']}/release-$this->id";
		exec('cp -RL ' . escapeshellarg($_SERVER['TEST_APPLICATION']) . ' ' . escapeshellarg($release));
		$job = ['sh', '-c', 'rm -rf "$0" && exit 7', $release];
		$run = $this->phpProcess("$release/artisan", 'redislock', 'run', $this->id, '--', ...$job);
		$this->assertSame([7, ''], [$run->wait(), $run->output()]);
	}
}
