<?php

// Prints the failure of loseLock() in an application that has not installed the polyfill.

declare(strict_types=1);

use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Testing\InteractsWithLocks;
use RedisLock\Symfony\Tests\Fence\App\Kernel;
use RedisLock\Symfony\Tests\Fence\App\Work;
use Symfony\Bundle\FrameworkBundle\Test\KernelTestCase;
use Symfony\Component\HttpKernel\KernelInterface;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

$loader = require getenv('AUTOLOAD');
$loader->unregister();
spl_autoload_register(static function (string $class) use ($loader): void {
	if (!str_contains((string) $loader->findFile($class), '/redislock/polyfill/')) {
		$loader->loadClass($class);
	}
});

$test = new class ('test') extends KernelTestCase {
	use InteractsWithLocks;

	public function test(): void
	{
		$stamps = [new LockStamp('a'), new ReceivedStamp('async'), new ConsumedByWorkerStamp()];
		$bus = self::getContainer()->get('messenger.default_bus');
		$this->loseLock('a', static fn () => $bus->dispatch(new Work(), $stamps));
	}

	protected static function createKernel(array $options = []): KernelInterface
	{
		return new Kernel();
	}
};
try {
	$test->test();
} catch (Throwable $problem) {
	echo $problem->getMessage();
}
