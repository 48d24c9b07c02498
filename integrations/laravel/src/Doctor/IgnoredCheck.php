<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Doctor;

use RedisLock\Client;
use RedisLock\Common\Console\ClientSettings;
use RedisLock\Common\Console\Sources;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Config\ConfigReports;
use RedisLock\Laravel\Locking\WorkReports;
use RedisLock\Laravel\Queue\WorkerTimeout;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Tasks\TaskReports;

/**
 * The findings of the doctor command about what the application asks for, but does not get.
 *
 * @internal
 */
final class IgnoredCheck
{
	/** @return list<array<string, string>> */
	public static function findings(LockStores $stores): array
	{
		$sources = [
			'the configuration' => ConfigReports::all(...),
			'the tasks' => TaskReports::all(...),
			'the binding of RedisLock\Client' => static fn (): array => array_filter([self::ownClient($stores)]),
			'the jobs' => static fn (): array =>
				array_merge(...array_map(self::ofCode(...), explode('<?php', Sources::of(base_path())))),
		];
		$asFinding = static fn (Report $report): array => $report->finding();
		$findings = [];
		foreach ($sources as $subject => $find) {
			array_push($findings, ...Check::run($subject, static fn (): array => array_map($asFinding, $find())));
		}
		return array_values(array_column($findings, null, 'what'));
	}

	/** The CLI uses the locks of the cache store, so it does not exclude code that uses a Client of its own. */
	public static function ownClient(LockStores $stores): ?Report
	{
		$own = ClientSettings::of(app(Client::class));
		$ours = ClientSettings::of($stores->get()->client());
		if ($own === [] || $ours === []) {
			return null;
		}
		return $own['servers'] === $ours['servers'] && $own['prefix'] === $ours['prefix'] ? null : new Report(
			$own['prefix'] === $ours['prefix'] ? 'servers-differ' : 'prefix-differs',
			'The application\'s own binding of RedisLock\Client is ignored by "artisan redislock" and by Fenced, which '
				. 'use the servers and the prefix of the cache store, so the same name is a different lock there',
			'Pass --servers and --prefix to the command to reach the locks of that client, or stop all processes that '
				. 'use it and then remove the binding.',
		);
	}

	/** @return list<Report> what the code of one file shows */
	private static function ofCode(string $code): array
	{
		if (preg_match('/\bnew [\w\\\\]*Fenced ?\(|\bFenced::writes ?\(/', $code) !== 1) {
			return [];
		}
		preg_match('/\bnamespace ([\w\\\\]+)/', $code, $namespace);
		preg_match('/(?<![:\w])(abstract )?class (\w+)/', $code, $class);
		$job = isset($class[2]) ? ltrim(($namespace[1] ?? '') . "\\$class[2]", '\\') : 'a job';
		$reports = [];
		$isJob = isset($class[2]) && $class[1] === '' && str_contains($code, 'function middleware(');
		$mayInherit = !$isJob || preg_match('/\b(extends|implements)\b/', $code) === 1;
		// The bus runs the Fenced middleware of any job, but Laravel calls a listener directly.
		if (!$mayInherit && str_contains($job, 'Listener') && str_contains($code, 'function handle(')) {
			$reports[] = new Report(
				'middleware-skipped',
				"Laravel ignores the Fenced middleware of $job, because that listener does not implement ShouldQueue",
				'Add "implements ShouldQueue" to the class, or do its work inside Fenced::run().',
			);
		}
		$mayHaveTimeout = preg_match('/\$timeout\b|\bTimeout\(|\bextends\b/', $code) === 1;
		if ($isJob && !$mayHaveTimeout && !WorkerTimeout::isEnforced() && !Environment::isDevelopment()) {
			$reports[] = WorkReports::unenforcedTimeout($job);
		}
		return $reports;
	}
}
