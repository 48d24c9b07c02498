<?php

declare(strict_types=1);

namespace RedisLock\Tests\Support;

use Closure;
use Fpm;

/** Serves one script with PHP-FPM. It inherits the environment that this process has when the server starts. */
final class WebServer
{
	private readonly Fpm $fpm;

	public function __construct(string $script, int $processes = 1)
	{
		require_once __DIR__ . '/../php/include/check.inc';
		require_once __DIR__ . '/../php/faults/fpm.inc';
		if (fpm_binary() === null) {
			Environment::abort('This test needs php-fpm, in the same version as this PHP.');
		}
		$this->fpm = new Fpm(
			'require ' . var_export($script, true) . ';',
			['pm.max_children' => (string) $processes],
			'-n -c ' . escapeshellarg(Php::environment()['PHPRC']),
		);
	}

	/** The script calls this where whilePaused() should stop it. Other requests pass. */
	public static function pauseHere(): void
	{
		if (isset($_GET['pause'])) {
			file_put_contents($_GET['pause'], getmypid());
			// SIGSTOP, which has no constant without pcntl. It stops the renewal thread too.
			posix_kill(getmypid(), 19);
		}
	}

	/** @return string the status and the body of the response, such as "200 done" */
	public function get(array $query = []): string
	{
		return $this->receive($this->send($query));
	}

	/** @return list<string> */
	public function getAtOnce(int $requests, array $query = []): array
	{
		return array_map($this->receive(...), array_map($this->send(...), array_fill(0, $requests, $query)));
	}

	/** Sends a request, and runs the closure while that request's process is stopped. */
	public function whilePaused(array $query, Closure $meanwhile): string
	{
		$file = tempnam(Environment::folder(), 'pause');
		$request = $this->send($query + ['pause' => $file]);
		$pid = (int) wait_until(static fn () => file_get_contents($file) ?: false, 'the request reaches its pause');
		try {
			wait_until(static fn () => str_contains(file_get_contents("/proc/$pid/stat"), ') T '), 'the process stops');
			$meanwhile();
		} finally {
			posix_kill($pid, SIGCONT);
		}
		return $this->receive($request);
	}

	/** @return resource */
	private function send(array $query)
	{
		return $this->fpm->send($query, ['REQUEST_URI' => '/?' . http_build_query($query), 'HTTP_HOST' => 'localhost']);
	}

	/** @param resource $request */
	private function receive($request): string
	{
		[$head, $body] = $this->fpm->response($request) ?? ['Status: 502', $this->fpm->log()];
		fclose($request);
		return (preg_match('/^Status: (\d+)/m', $head, $found) ? $found[1] : '200') . " $body";
	}
}
