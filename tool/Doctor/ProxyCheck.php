<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\NoAnswer;
use RedisLock\Tool\RespError;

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
					$sign = "it answers INFO with \"{$answer->getMessage()}\"";
				} elseif (is_string($answer) && preg_match('/run_id:|kvrocks_version:/', $answer) !== 1) {
					$sign = 'its answer to INFO is not from Redis';
				}
			} catch (NoAnswer $problem) {
				$sign = $problem->closed ? 'it closes the connection at INFO, as Twemproxy does' : $problem->getMessage();
			}
			if ($sign !== null) {
				$patient->proxies[$node->address()] = true;
				yield Finding::problem(
					'proxy',
					$node->address(),
					"this seems to be a proxy, not Redis: $sign",
					'connect redislock directly to the server. Twemproxy and Envoy forbid commands, and may send the keys of one lock to several servers. If somebody renamed or disabled INFO, enable it again',
				);
			}
		}
	}
}
