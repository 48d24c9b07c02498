<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use App\Jobs\UniqueJob;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\QueueTestCase;

/** The same application under the disable_functions and open_basedir of a shared host. */
final class SharedHostTest extends QueueTestCase
{
	/** Not getenv and get_cfg_var, without which Laravel itself does not boot. */
	private const DISABLED = 'getmypid,putenv,php_ini_loaded_file,gethostname,php_uname,'
		. 'set_time_limit,exec,shell_exec,system,passthru,popen,proc_open,posix_getpid,posix_kill,pcntl_fork';

	public function testLocksAndUniqueJobsWork(): void
	{
		$folders = [dirname(__DIR__, 4), $_SERVER['TEST_APPLICATION'], $_SERVER['TEST_WORK']];
		$host = ['-d', 'disable_functions=' . self::DISABLED, '-d', 'open_basedir=' . implode(':', $folders)];
		// The tests share opcache's files, and PHP crashes on code that was compiled with other functions.
		$host = [...$host, '-d', 'opcache.enable_cli=0'];
		$process = $this->phpProcess(...[...$host, '-r', Process::EVALUATE, <<<'CODE'
			use Illuminate\Support\Facades\Cache;

			$lock = Cache::lock('a', 60);
			$seen = [$lock->get(), $lock->fence() > 0, Cache::lock('a', 60)->get(), $lock->release()];
			$schedule = app(Illuminate\Console\Scheduling\Schedule::class);
			$task = $schedule->call(fn () => 1)->name('a')->withoutOverlapping();
			$seen = [...$seen, $task->mutex->create($task), $task->mutex->create($task)];
			$task->mutex->forget($task);
			dispatch(new App\Jobs\UniqueJob('a'));
			dispatch(new App\Jobs\UniqueJob('a'));
			echo json_encode([...$seen, $task->mutex->exists($task)]);
			CODE]);

		$this->assertSame([0, '[true,true,false,true,true,false,false]'], [$process->wait(), $process->output()]);
		$this->assertFree('a');
		$this->assertLocked(self::uniqueName(new UniqueJob('a')));
		$this->assertSame(1, $this->jobsInQueue());
	}
}
