<?php
declare(strict_types=1);

// The tests of both frameworks use these classes, and have autoloaders of their own.
require_once __DIR__ . '/../../../../tests/php/include/check.inc';
require_once __DIR__ . '/../../../../tests/php/include/resp.inc';
require_once __DIR__ . '/../../../../tests/php/include/server.inc';
foreach (['CounterDatabase', 'Relay', 'Worker', 'Sweep', 'Race'] as $class) {
	require_once __DIR__ . "/$class.php";
}
