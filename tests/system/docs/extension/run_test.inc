<?php

/* Runs the test method of a block in docs/extension/testing.md. */

declare(strict_types=1);

preg_match('/class (\w+).*?function (test\w+)/s', BLOCK, $names);
$test = new $names[1]($db);
$thrown = null;
try {
	$test->{$names[2]}();
} catch (Exception $exception) {
	$thrown = $exception::class;
}
same($test->expectedException, $thrown, 'the exception of the test');
