<?php
/* The polyfill, as Composer's class map would load it. */
declare(strict_types=1);

spl_autoload_register(static function (string $class): void {
	if (preg_match('/^RedisLock(?!.Session)/', $class)) {
		$file = __DIR__ . '/../../polyfill/src/' . basename(strtr($class, '\\', '/')) . '.php';
		require_once is_file($file) ? $file : dirname($file) . '/interfaces.php';
	}
});
