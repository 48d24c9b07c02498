<?php

declare(strict_types=1);

require_once __DIR__ . '/../../../tests/php/include/fault_proxy.inc';
require_once __DIR__ . '/../src/Envelope.php';

/** A proxy that knows the polyfill's scripts, for a test that itself runs on the extension. */
function polyfill_proxy(RedisServer $server): FaultProxy
{
	$proxy = FaultProxy::before($server);
	$redis = $server->connect();
	foreach (require __DIR__ . '/../src/scripts.php' as $name => $text) {
		$proxy->nameScript($redis->must('SCRIPT', 'LOAD', RedisLock\Polyfill\Envelope::around($text)), $name);
	}
	return $proxy;
}
