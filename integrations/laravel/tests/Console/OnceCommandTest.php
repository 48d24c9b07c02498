<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Console;

use App\Jobs\ScriptedJob;
use DomainException;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\Writes\UnfinishedException;
use Symfony\Component\Console\Input\ArgvInput;
use Symfony\Component\Console\Output\BufferedOutput;
use Symfony\Component\Console\Tester\CommandTester;

/** php artisan redislock:once */
final class OnceCommandTest extends DatabaseTestCase
{
	private const RESOLVE = ['--resolve' => true, '--force' => true];

	private const FORGET = ['--forget' => true, '--force' => true];

	public static function databases(): array
	{
		return ['pgsql' => ['pgsql'], 'mysql' => ['mysql'], 'sqlite' => ['sqlite']];
	}

	#[DataProvider('databases')]
	public function testAStuckWebhookAndAStuckLoopFinish(string $kind): void
	{
		$this->useDatabase($kind);
		$this->collectReports();
		$id = "<info>'\"\e\0\xff";
		Route::post('/payments', static fn () => [Once::run($id, self::writeAndLoseWork(...))]);
		$post = fn (): int => $this->postJson('/payments')->status();
		$this->assertSame([500, 500], [$post(), $post()]);
		$this->assertStringStartsWith(
			'The ID "<info>\'\"\u001b\u0000' . "\u{fffd}\" is recorded on the connection \"main\"",
			$this->command(0, $id, self::RESOLVE),
		);
		$this->assertSame([200, 1], [$post(), $this->database->committed()]);

		$fee = static fn (int $n) => Once::run("fee:$n", $n === 2 ? self::writeAndLoseWork(...) : self::write(...));
		$loop = static fn () => array_map($fee, [1, 2, 3]);
		$this->assertThrows($loop, DomainException::class);
		$this->assertThrows($loop, UnfinishedException::class, 'redislock:once fee:2 --resolve');
		$this->command(0, 'fee:2', self::RESOLVE);
		$this->assertSame([[null, null, true], 4], [$loop(), $this->database->committed()]);
	}

	#[DataProvider('databases')]
	public function testFailedJobsFinish(string $kind): void
	{
		$this->useDatabase($kind);
		$this->collectReports();
		$hasWritten = static fn () => Fenced::once('written', self::writeAndLoseWork(...));
		$gaveUp = static fn ($job) =>
			Fenced::once('gave up', static fn () => config('is_ready') ? self::write() : $job->release());
		dispatch(new ScriptedJob($hasWritten, [Fenced::writes('a')]));
		dispatch(new ScriptedJob($gaveUp, [Fenced::writes('a')]));
		$work = function (): array {
			$options = ['--stop-when-empty' => true, '--sleep' => 0, '--tries' => 5, '--memory' => 9999];
			Artisan::call('queue:work', $options);
			return [DB::table('jobs')->count(), DB::table('failed_jobs')->count(), $this->database->committed()];
		};
		$this->assertSame([0, 2, 1], $work());
		config(['is_ready' => true]);
		$this->assertStringContainsString('after-commit work threw', $this->command(0, 'written', self::RESOLVE));
		$this->assertStringContainsString('called release()', $this->command(0, 'gave up', self::FORGET));
		Artisan::call('queue:retry', ['id' => ['all']]);
		$this->assertSame([0, 0, 2], $work());
	}

	public function testItAsksFirst(): void
	{
		$this->useDatabase('sqlite');
		Once::run('id', self::write(...));
		foreach ([null, '', 'no'] as $answer) {
			$this->command(1, 'id', ['--forget' => true], $answer);
		}
		$this->assertNull(Once::run('id', self::write(...)));
		$this->assertStringContainsString('repeats its writes', $this->command(0, 'id', ['--forget' => true], 'yes'));
		$this->assertTrue(Once::run('id', self::write(...)));
	}

	public function testItFollowsTheConnectionAndThePrefixes(): void
	{
		$this->useDatabase('sqlite');
		config([
			'database.connections.second.prefix' => 'tenant_',
			'redislock.fence_by_prefix' => true,
			'cache.stores.shop' => ['prefix' => 'shop'] + config('cache.stores.' . config('cache.default')),
		]);
		Schema::create($this->database->pdo, 'tenant_redislock_fences');
		Once::run('1', static fn () => null, 'second');
		$middleware = [Fenced::writes('a')->onStore('shop')];
		$this->runSynchronously(static fn () => Fenced::once('2', self::write(...)), $middleware);
		foreach ([['1', ['--connection' => 'second']], ['2', ['--store' => 'shop']]] as [$id, $place]) {
			$this->assertStringContainsString('is not recorded', $this->command(1, $id, self::FORGET));
			$this->command(0, $id, self::FORGET + $place);
		}
	}

	private static function write(): void
	{
		DB::table('counters')->where('id', 1)->increment('n');
	}

	public function testTheCommandsInTheExceptionRunAsPrinted(): void
	{
		$this->useDatabase('sqlite');
		$this->collectReports();
		$printable = ['fee:3', '-1', '--help', 'a b', '$HOME; `echo x` *', 'café'];
		foreach ([...$printable, "-it's", 'App\Fee', "a\n\xff"] as $id) {
			$run = static fn () => Once::run($id, self::writeAndLoseWork(...));
			// The callback runs in the second round only if --forget has worked.
			foreach (['/console command (.+) so that/', '/then run (.+)$/'] as $pattern) {
				$this->assertThrows($run, DomainException::class);
				$message = rescue($run, static fn (UnfinishedException $problem) => $problem->getMessage(), false);
				$this->assertSame(1, preg_match($pattern, $message, $found), $message);
				$quoted = "'" . str_replace("'", "'\\''", $id) . "'";
				$line = str_replace('ID (replace ID with the shell-quoted ID)', $quoted, $found[1], $placeholders);
				$this->assertSame(in_array($id, $printable, true) ? 0 : 1, $placeholders, $message);
				$this->pasteAndConfirm($line);
			}
			$this->assertNull($run());
		}
	}

	/** A real shell splits the line into arguments. */
	private function pasteAndConfirm(string $line): void
	{
		$input = new ArgvInput(explode("\0", shell_exec("printf '%s\\0' artisan $line"), -1));
		$input->setStream(fopen('data:,yes', 'r'));
		$this->assertSame(0, Artisan::handle($input, $output = new BufferedOutput()), $output->fetch());
	}

	private static function writeAndLoseWork(): void
	{
		self::write();
		DB::afterCommit(static fn () => throw new DomainException());
	}

	private function command(int $status, string $id, array $options, ?string $answer = null): string
	{
		$tester = (new CommandTester(Artisan::all()['redislock:once']))->setInputs((array) $answer);
		$actual = $tester->execute(['id' => $id] + $options, ['interactive' => $answer !== null]);
		$this->assertSame($status, $actual, $tester->getDisplay());
		return $tester->getDisplay();
	}
}
