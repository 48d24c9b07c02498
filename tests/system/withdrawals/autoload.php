<?php

declare(strict_types=1);

namespace RedisLock\Tests\Withdrawals;

/** Loads a framework. If TEST_RELEASE names the folder of a release, our packages come from there. */
function autoload(string $vendor): void
{
	$loader = require "$vendor/autoload.php";
	if (getenv('TEST_RELEASE')) {
		foreach (['Laravel', 'Symfony', 'Pdo', 'Common'] as $package) {
			$folder = getenv('TEST_RELEASE') . '/integrations/' . strtolower($package) . '/src';
			$loader->setPsr4("RedisLock\\$package\\", $folder);
		}
	}
	if (getenv('TEST_REDIS_BRIDGE')) {
		$loader->setPsr4('Symfony\Component\Messenger\Bridge\Redis\\', getenv('TEST_REDIS_BRIDGE'));
	}
}
