<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

use Closure;
use RedisLock\Pdo\Console\Finding;
use Throwable;

/**
 * Tells the user that a setting or option is not applied, where an exception would break a working application.
 * It is a warning of doctor that can also be logged.
 *
 * @internal
 */
final class Report extends Finding
{
	/** A web server repeats a report after this many seconds. */
	private const WEB_INTERVAL = 3600;

	/** @var array<string, true> the reports that this process has already made */
	private static array $made = [];

	/**
	 * @param string $what what is ignored, as a sentence without a full stop. It identifies the report, so it may name
	 *                     a class or a setting, but nothing that differs for each job, such as the name of a lock
	 * @param string $remedy what to do, as a complete sentence
	 */
	public function __construct(string $id, string $what, string $remedy)
	{
		parent::__construct($id, 'warning', $what, $remedy);
	}

	/** @param string $check names the check of doctor that has thrown, as the subject of a sentence */
	public static function ofCrash(string $check, Throwable $crash): self
	{
		return new self(
			'not-checked',
			"$check has crashed with " . $crash::class . ": {$crash->getMessage()}",
			"Correct the cause and run doctor again. It was thrown in {$crash->getFile()}:{$crash->getLine()}.",
		);
	}

	/** @param string $work names a callback, job or message, as the subject of a sentence */
	public static function ofOwnLock(string $work): self
	{
		return new self(
			'own-lock',
			"$work has waited in vain for a lock that its own process holds",
			'Locks are not re-entrant, so remove the inner lock, or do its work after the outer one is released. '
				. 'If you expect this refusal, set the inner wait to 0.',
		);
	}

	/**
	 * Logs the report once per process, or once an hour on a web server.
	 *
	 * @param Closure(string): mixed $warn writes a warning to the application's log
	 */
	public function log(Closure $warn): void
	{
		if (isset(self::$made[$this->what])) {
			return;
		}
		self::$made[$this->what] = true;
		Uninterrupted::run(function () use ($warn): void {
			try {
				if (PHP_SAPI === 'cli' || $this->isDueOnWebServer()) {
					$warn(Printable::text("redislock: $this->what. $this->remedy"));
				}
			} catch (Throwable) {
				// A full disk or a test's mock of the logger must not fail a job that works without the report.
			}
		});
	}

	/**
	 * PHP forgets everything after a request, so an empty file records when the report was last logged. If that file
	 * cannot be written, nothing is logged, because otherwise every request would log.
	 */
	private function isDueOnWebServer(): bool
	{
		$application = $_SERVER['SCRIPT_FILENAME'] ?? __DIR__;
		$file = sys_get_temp_dir() . '/redislock-report-' . hash('xxh128', "$application $this->what");
		// Another user may have put a link into the shared folder.
		if (@is_link($file) || (@is_file($file) && filemtime($file) > time() - self::WEB_INTERVAL)) {
			return false;
		}
		return @touch($file);
	}
}
