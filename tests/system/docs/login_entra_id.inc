<?php

/* examples/login-entra-id.php does not ask for a token for each lock, and does not keep one for long. */

declare(strict_types=1);

namespace Copy;

use LogicException;

require __DIR__ . '/login.inc';

/** A stream wrapper in place of Azure's token service. */
final class TokenService
{
	public static int $requests = 0;

	public static int $now = 1_000_000;

	public mixed $context;

	private string $body = '{"access_token": "token"}';

	/** @param list<mixed> $arguments */
	public function __call(string $method, array $arguments): mixed
	{
		return match ($method) {
			'stream_open' => ++self::$requests > 0,
			'stream_read' => $this->read(),
			'stream_eof' => $this->body === '',
			default => false,
		};
	}

	private function read(): string
	{
		$body = $this->body;
		$this->body = '';
		return $body;
	}
}

function time(): int
{
	return TokenService::$now;
}

stream_wrapper_unregister('http');
stream_wrapper_register('imitation', TokenService::class);
$copy = preg_replace("~'http://[^/]*~", "'imitation://service", BLOCK, -1, $count);
if ($count !== 1 || str_contains($copy, 'http://')) {
	throw new LogicException('The copy of the example would ask the real service.');
}
$client = client_of_login_example($copy);
run_locked_jobs($client);
same(1, TokenService::$requests, 'the locks share one token');
TokenService::$now += 60;
run_locked_jobs($client);
same(2, TokenService::$requests, 'a minute later, they share the next one');
