<?php

declare(strict_types=1);

namespace RedisLock\Tests\Support;

use RuntimeException;

require_once __DIR__ . '/Environment.php';

/** The tests' database servers. Each starts on first use, unless the tests already run under with-database. */
final class Databases
{
	/** PHP passes its sockets on to a child, and a server that kept one open would hide that a test has closed it. */
	private const CLOSE_AND_RUN =
		'for fd in /proc/$$/fd/*; do fd=${fd##*/}; ((fd < 3)) || exec {fd}>&-; done; exec "$@"';

	private const REPORT_AND_WAIT = 'env | grep "^REDISLOCK_.*_DSN="; echo ready; exec sleep infinity';

	/** @param string $kind as with-database names it */
	public static function dsn(string $kind): string
	{
		$variable = 'REDISLOCK_' . strtoupper($kind) . '_DSN';
		if (getenv($variable) === false) {
			// The pool must lead to the same PostgreSQL, so the two start together.
			self::start($kind === 'pgsql' ? 'pgbouncer' : $kind);
		}
		return (string) getenv($variable);
	}

	private static function start(string $kind): void
	{
		$command = [
			'bash', '-c', self::CLOSE_AND_RUN, 'bash', 'setpriv', '--pdeathsig', 'TERM', 'env', 'TEST_NO_INSTALL=1',
			dirname(__DIR__, 2) . '/integrations/pdo/with-database', $kind, '--', 'sh', '-c', self::REPORT_AND_WAIT,
		];
		$process = proc_open($command, [['file', '/dev/null', 'r'], ['pipe', 'w'], ['redirect', 1]], $pipes);
		$output = '';
		while (($line = fgets($pipes[1])) !== "ready\n") {
			$output .= $line ?: throw new RuntimeException("$kind does not start: $output");
		}
		preg_match_all('/^(\w+_DSN)=(.*)$/m', $output, $matches);
		Environment::export(array_combine($matches[1], $matches[2]));
		Environment::atExit(static function () use ($process): void {
			proc_terminate($process);
			proc_close($process);
		});
	}
}
