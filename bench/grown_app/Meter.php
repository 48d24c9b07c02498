<?php

declare(strict_types=1);

namespace RedisLock\Bench\Grown;

use Closure;
use RuntimeException;
use Throwable;

/**
 * Measures work in child processes of an application that has booted, but has not used its database. As under PHP-FPM,
 * each child finds the compiled code, and nothing else that an earlier one has learned.
 */
final class Meter
{
	private const WARM_UPS = 2;

	private const ROUNDS = 10;

	public readonly Database $database;

	/** "control" or "this tree". */
	public readonly string $column;

	public function __construct()
	{
		[, $driver, $this->column] = $_SERVER['argv'];
		$this->database = new Database($driver);
	}

	/** Registers a loader for the packages of this tree, which comes before Composer's. */
	public function loadPackages(): void
	{
		$root = dirname(__DIR__, 2);
		spl_autoload_register(static function (string $class) use ($root): void {
			if (preg_match('/^RedisLock.(Laravel|Symfony|Pdo|Common).(.+)/', $class, $match) === 1) {
				$file = "$root/integrations/" . strtolower($match[1]) . '/src/' . strtr($match[2], '\\', '/') . '.php';
				if (is_file($file)) {
					require $file;
				}
			}
		}, prepend: true);
	}

	/** @return array<string, float> the cost of work in a new process, with a new connection */
	public function request(Closure $work): array
	{
		$this->inChild($work, 0, 1);
		return $this->inChild($work, 0, 1);
	}

	/**
	 * @param Closure(int): mixed|null $before prepares that many calls
	 * @return array<string, float> the cost of work in a process that has done it before
	 */
	public function worker(Closure $work, ?Closure $before = null): array
	{
		if ($before !== null) {
			$this->inChild(static fn () => $before(2 * self::WARM_UPS + self::ROUNDS), 0, 1);
		}
		$start = $this->inChild($work, self::WARM_UPS, 0);
		$costs = [];
		foreach ($this->inChild($work, self::WARM_UPS, self::ROUNDS) as $unit => $total) {
			$costs[$unit] = ($total - $start[$unit]) / self::ROUNDS;
		}
		return $costs;
	}

	/**
	 * For work that is too large to repeat.
	 *
	 * @param Closure(int): mixed $work takes the size of its input
	 * @return array<string, float> the cost in a new process, and the bytes that the work needs at its peak
	 */
	public function large(Closure $work, int $size): array
	{
		$file = getenv('BENCH_FOLDER') . '/bytes';
		$this->inChild(static fn () => $work(2), 0, 1);
		$costs = $this->inChild(static function () use ($work, $size, $file): void {
			memory_reset_peak_usage();
			$before = memory_get_usage();
			$work($size);
			file_put_contents($file, memory_get_peak_usage() - $before);
		}, 0, 1);
		return $costs + ['bytes' => (float) file_get_contents($file)];
	}

	/**
	 * For cold.php. Prints the names of the requests. Then it answers each name in its input with two lines, which have
	 * the times and the counts of one such request.
	 *
	 * @param array<string, Closure> $requests
	 */
	public function serve(array $requests): never
	{
		echo json_encode(array_keys($requests)), "\n";
		while (($name = fgets(STDIN)) !== false) {
			echo json_encode($this->inChild(fn () => $this->printTimes($requests[trim($name)]), 0, 1)), "\n";
		}
		exit;
	}

	/** The request's connection must stay open, because the server's process ends with it. */
	private function printTimes(Closure $work): void
	{
		$before = $this->database->processorTimes();
		$start = hrtime(true);
		$work();
		$elapsed = (hrtime(true) - $start) / 1e6;
		// The busiest thread is that of the request.
		$busiest = 0.0;
		foreach ($this->database->processorTimes() as $thread => $time) {
			$busiest = max($busiest, $time - ($before[$thread] ?? 0));
		}
		echo json_encode(['processor' => $busiest, 'elapsed' => $elapsed]), "\n";
	}

	/** @return array<string, float> the costs. Only the instructions leave out the calls that warm up */
	private function inChild(Closure $work, int $warmUps, int $rounds): array
	{
		$before = $this->database->totals();
		$child = pcntl_fork();
		if ($child === 0) {
			self::repeat($work, $warmUps, $rounds);
		}
		pcntl_waitpid($child, $status);
		if (!pcntl_wifsignaled($status) || pcntl_wtermsig($status) !== SIGTERM) {
			throw new RuntimeException('The work has failed');
		}
		$costs = [];
		foreach ($this->database->totals() as $unit => $total) {
			$costs[$unit] = (float) ($total - $before[$unit]);
		}
		if (!getenv('BENCH_QUICK')) {
			$profile = (string) file_get_contents(getenv('BENCH_FOLDER') . "/callgrind.$child.2");
			$costs['instructions'] = preg_match('/^totals: (\d+)/m', $profile, $match) === 1
				? (float) $match[1]
				: throw new RuntimeException('callgrind has not counted');
		}
		return $costs;
	}

	/** A signal ends the child, because its destructors would close the parent's connection. */
	private static function repeat(Closure $work, int $warmUps, int $rounds): never
	{
		try {
			foreach ([$warmUps, $rounds] as $calls) {
				for ($done = 0; $done < $calls; $done++) {
					$work();
				}
				// @phpstan-ignore function.resultUnused (callgrind writes its count to a new file)
				posix_getppid();
			}
			pcntl_signal(SIGTERM, SIG_DFL);
			posix_kill(posix_getpid(), SIGTERM);
		} catch (Throwable $problem) {
			fwrite(STDERR, "$problem\n");
		}
		exit(1);
	}
}
