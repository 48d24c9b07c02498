<?php
/* The steps that both pages know, and the packages as Composer would load them. */
declare(strict_types=1);

spl_autoload_register(static function (string $class): void {
	$file = __DIR__ . '/../../src/' . substr($class, strlen('RedisLock\\Session\\')) . '.php';
	if (str_starts_with($class, 'RedisLock\\Session\\') && !isset($_GET['not-installed'])) {
		require $file;
	}
});

/** @param array<string, Closure> $own */
function run_steps(array $own): void
{
	$steps = $own + [
		'work' => static fn () => usleep(5000),
		'pause' => static function (): void {
			file_put_contents($_GET['gate'], (string) getmypid());
			for ($end = time() + 120; file_exists($_GET['gate']) && time() < $end; clearstatcache()) {
				usleep(10_000);
			}
		},
	];
	foreach (array_filter(explode(',', $_GET['steps'])) as $step) {
		$steps[$step]();
	}
}
