<?php

/* The reader's Redis client, for docs/extension/from-set-nx.md. It sends each call to the test's server. */

declare(strict_types=1);

require __DIR__ . '/../held.inc';

$value = 'mine';
$redis = new class {
	public function send(string ...$command): string
	{
		return implode(ask_redis(substr(ini_get('redislock.servers'), strlen('unix://')), ...$command));
	}

	public function del(string $key): string
	{
		return $this->send('DEL', $key);
	}

	/** @param list<string> $arguments */
	public function eval(string $script, array $arguments, int $keys): string
	{
		return $this->send('EVAL', $script, (string) $keys, ...$arguments);
	}
};
