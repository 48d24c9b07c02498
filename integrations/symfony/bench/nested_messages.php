<?php
declare(strict_types=1);

// For bench/nested_messages, which runs it under callgrind. Its arguments are the autoloader and callgrind's file.

namespace RedisLock\Symfony\Bench;

use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shop;
use RuntimeException;

const FEW = 200;
const MANY = 2_000;
const MAX_GROWTH = 11;

[, $autoloader, $file] = $_SERVER['argv'];
require $autoloader;

/** Returns the instructions since the last call, which callgrind writes at each getppid(). */
function instructions(string $file): float
{
	// @phpstan-ignore function.resultUnused
	posix_getppid();
	$dumps = glob("$file.*") ?: [];
	natsort($dumps);
	if (preg_match('/^totals: (\d+)/m', (string) file_get_contents((string) end($dumps)), $match) !== 1) {
		throw new RuntimeException('Nothing was measured');
	}
	return (float) $match[1];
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
printf("2,000 messages take %.1f billion instructions, or %.1f times as many as 200.\n", $counts[MANY] / 1e9, $growth);
exit((int) ($growth > MAX_GROWTH));
