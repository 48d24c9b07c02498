<?php
declare(strict_types=1);

// For bench/nested_messages, which runs it under callgrind. Its arguments are the autoloader and callgrind's file.

namespace RedisLock\Symfony\Bench;

use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\MessageBusInterface;

const FEW = 200;
const MANY = 2_000;
const MAX_GROWTH = 11;
const SAMPLES = 50;
const MAX_RATIO = 2.5;

[, $autoloader, $file] = $_SERVER['argv'];
require $autoloader;
require __DIR__ . '/Count.php';
require __DIR__ . '/CountHandler.php';
require __DIR__ . '/Kernel.php';
require __DIR__ . '/instructions.php';

/** Returns the instructions of one warm message. */
function costOf(Count $message, string $environment, string $file): float
{
	$kernel = new Kernel($environment, false);
	$kernel->boot();
	/** @var MessageBusInterface $bus */
	$bus = $kernel->getContainer()->get('bus');
	// The first round warms up.
	foreach ([5, SAMPLES] as $messages) {
		// @phpstan-ignore function.resultUnused (it resets the count)
		posix_getppid();
		for ($sent = 0; $sent < $messages; $sent++) {
			$bus->dispatch($message);
		}
	}
	$spent = instructions($file);
	$kernel->shutdown();
	return $spent / SAMPLES;
}

echo "| database | the write | instructions with Symfony's lock | with `#[Locked]` |\n|---|---|---|---|\n";
$worst = 0.0;
foreach (['pgsql' => 'PostgreSQL', 'mysql' => 'MariaDB'] as $driver => $database) {
	$shop = new Shop($driver);
	foreach (['one SQL statement' => false, '`find()` and `flush()`' => true] as $write => $usesOrm) {
		$theirs = costOf(new Count(1, $usesOrm), 'symfony', $file);
		$ours = costOf(new Count(1, $usesOrm), 'redislock', $file);
		$worst = max($worst, $ours / $theirs);
		printf("| %s | %s | %s | %.2f × |\n", $database, $write, number_format(round($theirs, -3)), $ours / $theirs);
	}
	$shop->stop();
}

$shop = new Shop('mysql', ['redislock' => ['fence_connections' => ['default']]]);
$write = new Work(static fn () => $shop->db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = 1'));
$counts = [];
// The first import warms up.
foreach ([3, FEW, MANY] as $messages) {
	$import = new Work(static function () use ($shop, $write, $messages): void {
		for ($id = 1; $id <= $messages; $id++) {
			$shop->dispatch($write, Shop::stamp("row:$messages:$id"));
		}
	});
	$shop->db->transactional(static fn () => $shop->dispatch($import, Shop::stamp('import')));
	$counts[$messages] = instructions($file);
}
$shop->stop();
$growth = $counts[MANY] / $counts[FEW];
$billions = $counts[MANY] / 1e9;
printf("\n2,000 messages take %.1f billion instructions, or %.1f times as many as 200.\n", $billions, $growth);
exit((int) ($worst > MAX_RATIO || $growth > MAX_GROWTH));
