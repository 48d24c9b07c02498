<?php

// For ./run, which has checked the arguments: PACKAGE DATABASE PARTS [SCENE]. The parts have spaces between them.

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use RedisServer;
use UnexpectedValueException;

[, $package, $driver, $parts] = $argv;
$only = $argv[4] ?? '';

// Either framework's autoloader has redislock/pdo.
require getenv($package === 'symfony' ? 'TEST_SYMFONY_VENDOR' : 'TEST_LARAVEL_VENDOR') . '/autoload.php';
require __DIR__ . '/../../../integrations/pdo/tests/Faults/load.php';
$files = ['Provider', 'Network', 'Worker', 'Recipe', 'Shop', 'Trials', 'CheckoutTrials', 'InvoiceTrials', 'edits'];
foreach ([...$files, 'Application', "$package/App"] as $file) {
	require __DIR__ . "/$file.php";
}

/** @return string|null the promise that the scene has found broken */
function play(Shop $shop, string $class, string $scene): ?string
{
	try {
		(new $class($shop))->$scene();
		return null;
	} catch (UnexpectedValueException $broken) {
		return $broken->getMessage();
	}
}

/** @param list<string> $scenes */
function play_all(Shop $shop, string $class, array $scenes, string $name): bool
{
	$isRight = true;
	foreach ($scenes as $scene) {
		$broken = play($shop, $class, $scene);
		if ($broken !== null) {
			echo "FAILED $shop->package, $shop->driver, $name, $scene: $broken\n";
			$isRight = false;
		}
		$shop->preload();
	}
	if ($isRight) {
		echo "ok $shop->package, $shop->driver, $name: ", count($scenes), " scenes, $shop->trials faults\n";
	}
	return $isRight;
}

function remove_safeguards(string $package, string $driver, RedisServer $redis, string $only): bool
{
	$isRight = true;
	$noticed = 0;
	foreach (safeguards($package, $driver) as $safeguard => [$class, $scene, $edits]) {
		if (!str_contains($scene, $only)) {
			continue;
		}
		$broken = play(new Shop($package, $driver, $redis, $edits), $class, $scene);
		if ($broken === null) {
			echo "FAILED $package, $driver: $scene does not notice a recipe without $safeguard\n";
			$isRight = false;
		} else {
			echo "   $package, $driver, without $safeguard: ", substr($broken, 0, 150), "\n";
			$noticed++;
		}
	}
	printf("%s %s, %s: %d removed safeguards were noticed\n", $isRight ? 'ok' : 'FAILED', $package, $driver, $noticed);
	return $isRight;
}

// The objects end their processes, also those that are paused.
pcntl_async_signals(true);
foreach ([SIGINT, SIGTERM, SIGHUP] as $signal) {
	pcntl_signal($signal, static fn (int $signal) => exit(128 + $signal));
}
$redis = RedisServer::start();
$wanted = static fn (array $scenes): array => array_filter(
	$scenes,
	static fn (string $scene): bool => $scene !== '__construct' && str_contains($scene, $only),
);
$all = static fn (string $class, string $name): bool =>
	play_all(new Shop($package, $driver, $redis), $class, $wanted(get_class_methods($class)), $name);
$status = 0;
foreach (explode(' ', $parts) as $part) {
	$isRight = match ($part) {
		'cart' => $all(CheckoutTrials::class, 'the checkout'),
		'invoice' => $package === 'pdo' || $all(InvoiceTrials::class, 'the job'),
		'row-locks' => play_all(
			new Shop($package, $driver, $redis, without_redis($package)),
			CheckoutTrials::class,
			$wanted(['aGoodCard', 'aDeclinedCard', 'aRepeatWithANewToken', 'anOuterTransaction']),
			'the checkout without Redis',
		),
		'safeguards' => remove_safeguards($package, $driver, $redis, $only),
	};
	$status = $isRight ? $status : 1;
}
exit($status);
