<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence;

use PHPUnit\Framework\Attributes\Group;

/** What `bin/console redislock doctor` finds in the application's code. */
#[Group('fence'), Group('with-the-extension')]
final class DoctorTest extends FenceTestCase
{
	public function testAMissingTableIsAProblemIfTheCodeNeedsIt(): void
	{
		$shop = $this->shop('sqlite', ['redislock' => ['fence_connections' => [], 'fence_writes' => false]]);
		$shop->dropTables('redislock_fences');
		mkdir("$shop->folder/src");
		// The tool is another PHP process, which gets the extension from php.ini.
		preg_match('~^extension=.*/redislock\.so$~m', (string) getenv('REDISLOCK_PHP_OPTIONS'), $extension);
		file_put_contents("$shop->folder/redislock.ini", $extension[0]);
		$doctor = Shop::command('console.php', 'redislock', 'doctor', '--no-interaction', '--no-debug', '-e', 'test');
		$uses = [
			'#[RedisLock\Symfony\Messenger\Locked("a")] /* fenceWrites: true */ class A {}' => 'hint',
			'#[RedisLock\Symfony\Messenger\Locked("a", fenceWrites: true)] class A {}' => 'problem',
			'use RedisLock\Symfony\Once;' => 'problem',
		];
		foreach ($uses as $use => $severity) {
			file_put_contents("$shop->folder/src/A.php", "<?php $use");
			$command = ['env', "PHP_INI_SCAN_DIR=:$shop->folder", ...$doctor];
			$process = proc_open($command, [1 => ['pipe', 'w'], ['redirect', 1]], $pipes);
			$output = (string) stream_get_contents($pipes[1]);
			proc_close($process);
			$this->assertMatchesRegularExpression("/^$severity +fence-table-missing/m", $output, $use);
		}
	}
}
