<?php

// Serves a request, or runs an Artisan command.

declare(strict_types=1);

use Illuminate\Http\Request;
use Symfony\Component\Console\Input\ArgvInput;

$app = require __DIR__ . '/bootstrap.php';
if (PHP_SAPI === 'cli') {
	exit($app->handleCommand(new ArgvInput()));
}
$app->handleRequest(Request::capture());
