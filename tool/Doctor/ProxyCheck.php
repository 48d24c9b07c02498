<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Redis\NoAnswer;
use RedisLock\Tool\Redis\RespError;

/**
 * Whether something stands between us and the server that does not let everything through. A Redis answers INFO, or
 * says that we may not; Twemproxy closes the connection instead, and Envoy says that it does not know the command.
 */
final class ProxyCheck implements Check
{
	public function title(): string
	{
		return 'no proxy is in between';
	}

	public function findings(Patient $patient): iterable
	{
		foreach ($patient->nodes as $node) {
			$sign = null;
			try {
				$answer = $node->ask('INFO', 'server');
				if ($answer instanceof RespError && !$answer->isAboutRights()) {
					$sign = "the server replied to INFO with \"{$answer->getMessage()}\"";
				} elseif (is_string($answer) && preg_match('/run_id:|kvrocks_version:/', $answer) !== 1) {
					$sign = 'the reply to INFO does not look like one from Redis';
				}
			} catch (NoAnswer $problem) {
				$sign = $problem->closed
					? 'the server closed the connection when it received INFO, as Twemproxy does'
					: $problem->getMessage();
			}
			if ($sign !== null) {
				$patient->proxies[$node->address()] = true;
				yield Finding::problem(
					'proxy',
					$node->address(),
					"this seems to be a proxy, not Redis: $sign",
					"Connect redislock directly to Redis. Proxies such as Twemproxy and Envoy block some commands and "
						. "may spread one lock's keys across servers. " . Finding::MOVES_LOCKS . " If this is Redis "
						. "with INFO renamed or disabled, enable that command again.",
				);
			}
		}
	}
}
