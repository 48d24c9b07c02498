<?php
declare(strict_types=1);

namespace RedisLock\Tests\Withdrawals;

use Closure;
use RuntimeException;

/** A worker's side of the dialogue with Fleet. The worker reports what it does, and waits where the test wants it to. */
final class Teller
{
	private static bool $runsFreely = false;

	/**
	 * Comes before each poll of the queue. The answers are "go", "free" (never ask again), or jobs to dispatch.
	 *
	 * @param Closure $dispatch gets the arguments of one job
	 */
	public static function ready(Closure $dispatch): void
	{
		while (!self::$runsFreely && ($answer = self::ask('ready')) !== 'go') {
			self::$runsFreely = $answer === 'free';
			foreach (json_decode($answer, true) ?? [] as $arguments) {
				$dispatch(...$arguments);
			}
		}
	}

	/** Only the first attempt that comes to a breakpoint stops there. */
	public static function reach(string $stage, int $number = 0): void
	{
		$breakpoint = getenv('TEST_BREAKPOINTS') . "/$stage-$number";
		if (file_exists($breakpoint) && @unlink($breakpoint) && self::ask('stopped') === 'throw') {
			throw new RuntimeException('the callback gives up');
		}
	}

	public static function finish(int $number, bool $hasRun): void
	{
		echo $hasRun ? 'ran' : 'skipped', " $number\n";
		self::reach('committed', $number);
	}

	public static function fail(\Throwable $problem): void
	{
		$release = getenv('TEST_RELEASE') ? 'in the last release with ' : '';
		echo "failed $release", $problem::class, ': ', strtr($problem->getMessage(), "\n", ' '), "\n";
	}

	/** Which packages this worker has loaded, going by the file of one of their classes. */
	public static function release(): string
	{
		$file = (new \ReflectionClass(\RedisLock\Pdo\Schema::class))->getFileName();
		return str_starts_with(realpath($file), dirname(__DIR__, 3) . '/integrations/') ? 'current' : 'released';
	}

	private static function ask(string $question): string
	{
		echo "$question\n";
		return trim(fgets(STDIN) ?: exit(1));
	}
}
