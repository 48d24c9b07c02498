<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use ValueError;

/**
 * Refuses an ID of once() that lacks its value. It has a class of its own so that a framework can tell that a retry
 * would only repeat what the job did before the call, which may be a payment.
 *
 * @internal
 */
final class IncompleteIdError extends ValueError
{
	public function __construct(string $id)
	{
		parent::__construct('The once() ID ' . IdText::quoted($id) . ' has nothing after its colon, so all work whose '
			. 'value is missing would share it, and be skipped. Check the value from which you build the ID. If an '
			. 'earlier version has recorded this ID, as the command redislock:once shows, the work of that call is '
			. 'done, and would run again under a new ID');
	}
}
