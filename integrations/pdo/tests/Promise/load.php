<?php
declare(strict_types=1);

// The tests of both frameworks use these classes, and have autoloaders of their own.
foreach (['SetUp', 'SetUps', 'Application', 'Programs', 'Trial', 'TestsThePromise'] as $class) {
	require_once __DIR__ . "/$class.php";
}
