<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\Php;
use ReflectionClass;
use Symfony\Component\Semaphore\SemaphoreFactory;

/** The same application under the disable_functions and open_basedir of a shared host. */
final class SharedHostTest extends TestCase
{
	/** Not getenv, without which Symfony itself does not boot. */
	private const DISABLED = 'getmypid,putenv,get_cfg_var,php_ini_loaded_file,gethostname,php_uname,'
		. 'set_time_limit,exec,shell_exec,system,passthru,popen,proc_open,posix_getpid,posix_kill,pcntl_fork';

	public function testLocksSemaphoresAndMessagesWork(): void
	{
		Redis::shared()->command('FLUSHALL');
		$app = new App(Redis::shared(), ['semaphore' => 'redislock']);
		$semaphores = dirname((string) (new ReflectionClass(SemaphoreFactory::class))->getFileName());
		$folders = [dirname(__DIR__, 4), dirname($_SERVER['AUTOLOAD']), $semaphores, $_SERVER['APP_FOLDER']];
		try {
			$process = proc_open([
				...Php::command(),
				'-d', 'disable_functions=' . self::DISABLED, '-d', 'open_basedir=' . implode(':', $folders),
				// The tests share opcache's files, and PHP crashes on code that was compiled with other functions.
				'-d', 'opcache.enable_cli=0',
				__DIR__ . '/../App/shared-host.php',
			], [['file', '/dev/null', 'r'], ['pipe', 'w'], ['redirect', 1]], $pipes);
			$output = stream_get_contents($pipes[1]);

			$turns = [true, false, null, true, null];
			$this->assertSame([0, json_encode([$turns, $turns])], [proc_close($process), $output]);
			$this->assertSame(['begin', 'end'], $app->record('job'));
			$this->assertGreaterThan(0, $app->rows()[0]['fence']);
			$this->assertFalse($app->wired->client->inspect('job:1')['held']);
		} finally {
			$app->stop();
		}
	}
}
