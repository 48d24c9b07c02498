<?php

declare(strict_types=1);

$wrapper = new RedisLock\Pdo\Wrapper(
	native: $db->getDriver()->getPdo(...),
	transaction: $db->transactional(...),
	reconnect: fn () => $db->inTransaction() ? null : $db->getDriver()->disconnect(),
	level: (fn () => $db->inTransaction() ? $db->_transactionLevel + 1 : 0)->bindTo(null, $db),
);

return $wrapper;
