<?php

declare(strict_types=1);

$wrapper = new RedisLock\Pdo\Wrapper(
	native: $db->getConnection(...),
	transaction: function (Closure $work) use ($db): void {
		$depth = $db->transDepth;
		$db->resetTransStatus()->transBegin();
		try {
			$work();
			if ($db->transDepth !== $depth + 1 || !$db->transComplete()) {
				throw new RuntimeException('A query has failed, or a nested transaction is still open.');
			}
		} catch (Throwable $problem) {
			$db->reconnect();   // only if the connection is lost
			while ($db->transDepth > $depth && $db->transRollback()) {
				// each call ends one level
			}
			throw $problem;
		}
	},
	reconnect: fn () => $db->transDepth > 0 ? null : $db->reconnect(),
	level: fn () => $db->transDepth,
);

return $wrapper;
