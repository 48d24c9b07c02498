<?php

declare(strict_types=1);

// For bench/loaded_entities, which runs it under callgrind. Its arguments are the autoloader and callgrind's file.

namespace RedisLock\Symfony\Bench;

use Closure;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Validator\Validator\ValidatorInterface;

const MAX_TIMES_A_FLUSH = 4;
const MAX_TIMES_A_VALIDATION = 4;

[, $autoloader, $file] = $_SERVER['argv'];
require $autoloader;
require __DIR__ . '/instructions.php';

/** @return list<Counter> */
function load(Shop $shop, int $count): array
{
	$shop->entities->clear();
	return $shop->entities->getRepository(Counter::class)->findBy([], ['id' => 'ASC'], $count);
}

function costOfCall(Closure $call, string $file): float
{
	// The first call warms up.
	$call();
	gc_collect_cycles();
	instructions($file);
	$call();
	return instructions($file);
}

$shop = new Shop('sqlite', ['fenced' => true, 'forms' => true]);
$shop->other->exec('WITH RECURSIVE ids (id) AS (SELECT 3 UNION ALL SELECT id + 1 FROM ids WHERE id < 10000)
	INSERT INTO counters (id, n) SELECT id, 0 FROM ids');
/** @var Fenced $fenced */
$fenced = $shop->service('fenced');
/** @var ValidatorInterface $validator */
$validator = $shop->service('validator');

echo "| loaded entities | instructions of `flush()` alone | `run()` | `flush: false` | a synchronous message |\n";
echo "|---|---|---|---|---|\n";
foreach ([10, 10_000] as $count) {
	$first = load($shop, $count)[0];
	$change = static fn (): int => $first->n++;
	$save = static function () use ($change, $shop): void {
		$change();
		$shop->entities->flush();
	};
	$alone = costOfCall($save, $file);
	$ratios = array_map(static fn (Closure $call): float => costOfCall($call, $file) / $alone, [
		static fn () => $fenced->run('counter:1', $change),
		static fn () => $fenced->run('counter:1', $save, flush: false),
		static fn () => $shop->dispatch(new Work($save), Shop::stamp('counter:1')),
	]);
	printf("| %s | %.1f million | %.2f × | %.2f × | %.2f × |\n", number_format($count), $alone / 1e6, ...$ratios);
}

$counters = load($shop, 2_000);
$validate = static fn (): array => array_map($validator->validate(...), $counters);
$inside = costOfCall(static fn () => $fenced->run('counter:1', $validate), $file)
	- costOfCall(static fn () => $fenced->run('counter:1', static fn () => null), $file);
$validations = $inside / costOfCall($validate, $file);
printf("\nValidating 2,000 entities takes %.1f times as many instructions inside `run()` as outside.\n", $validations);
$shop->stop();
exit((int) (max($ratios) > MAX_TIMES_A_FLUSH || $validations > MAX_TIMES_A_VALIDATION));
