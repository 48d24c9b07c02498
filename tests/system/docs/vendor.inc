<?php

/* Makes the current folder that of an application with redislock/pdo. An example must load the autoloader itself. */

declare(strict_types=1);

mkdir('vendor');
symlink(dirname(__DIR__, 3) . '/integrations/pdo/tests/docs.inc', 'vendor/autoload.php');
register_shutdown_function(function (): void {
	unlink('vendor/autoload.php');
	rmdir('vendor');
});
