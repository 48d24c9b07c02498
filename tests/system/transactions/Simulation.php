<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use RedisLock\Tests\Transactions\Frontends\Dbal;
use RedisLock\Tests\Transactions\Frontends\PlainPdo;

/** Tries the program of a seed, and shrinks it if it breaks a promise. */
final class Simulation
{
	/** @var array<string, int> in how many programs each thing has happened */
	public array $counts = ['overtaken' => 0, 'with once()' => 0, 'without a lock' => 0, 'excused' => 0];

	private readonly Checks $checks;

	public function __construct(private readonly Worker $worker)
	{
		$this->checks = new Checks($worker->frontend instanceof PlainPdo, $worker->database->driver);
	}

	/**
	 * @param bool $everyMoment overtake the job at each moment in turn, and not at one
	 * @return string|null a report; null: all promises were kept
	 */
	public function try(int $seed, bool $everyMoment, bool $shrinks): ?string
	{
		if ($this->worker->frontend instanceof Dbal) {
			$this->worker->frontend->useMiddleware(intdiv($seed, 20) % 3 === 2);
		}
		$lacking = $this->worker->database->lacks($seed);
		if ($this->worker->frontend instanceof PlainPdo) {
			// FenceGuard sees no commit, and its check needs a transaction that has begun before the script.
			array_push($lacking, 'request', 'repeatedCommit', 'committing', 'notCommitting');
		}
		$program = (new Generator($seed, $lacking))->program();
		$this->worker->trace->add("=== seed $seed: " . Step::show($program));
		$broken = $this->check($program, $seed, $everyMoment);
		if ($broken === null) {
			return null;
		}
		if ($shrinks) {
			[$program, $broken] = $this->shrink($program, $seed, $broken);
		}
		return "BROKEN by seed $seed, $broken[0]: $broken[1]\n    " . Step::show($program);
	}

	/**
	 * @param list<Step> $program
	 * @return array{string, string}|null the first broken promise, and how
	 */
	private function check(array $program, int $seed, bool $everyMoment): ?array
	{
		$control = $this->worker->control($program);
		$fenced = $this->worker->fenced($program);
		$this->count($fenced);
		// Without a lock nobody can overtake it, so its retry comes here.
		$retry = $fenced->hasBegun ? [] : [$this->worker->retry($program)];
		$broken = array_filter([
			'once' => $this->checks->once($fenced, ...$retry),
			'same rows' => $this->checks->sameRows($fenced, $control),
			'lost write' => $this->checks->noLostWrite($fenced),
			'same view' => $this->checks->sameView($fenced, $control),
			'next job' => $this->checks->nextJob($fenced, $control),
		]);
		$moments = match (true) {
			$fenced->moments === 0 => [],
			$everyMoment => range(0, $fenced->moments - 1),
			// Also try directly before each script, where a check that was sent beforehand has just passed.
			default => [crc32("$seed") % $fenced->moments, ...$fenced->scripts],
		};
		while ($broken === [] && $moments !== []) {
			$late = $this->worker->overtaken($program, array_pop($moments), thenCleanUp: $seed % 4 === 0);
			$this->counts['overtaken'] += (int) ($late->atClaim !== null);
			$retry = $late->calls === [] ? [] : [$this->worker->retry($program)];
			$broken = array_filter([
				'overtaken' => $this->checks->overtaken($late, $fenced),
				'once, overtaken and retried' => $this->checks->once($late, ...$retry),
				'lost write, overtaken' => $this->checks->noLostWrite($late),
				'next job after an overtaken one' => $this->checks->nextJob($late, $control),
			]);
		}
		return $broken === [] ? null : [key($broken), current($broken)];
	}

	private function count(Outcome $fenced): void
	{
		$this->counts['with once()'] += (int) ($fenced->calls !== []);
		$this->counts['without a lock'] += (int) !$fenced->hasBegun;
		$this->counts['excused'] += (int) ($fenced->excuses !== []);
		foreach (array_keys($fenced->excuses) as $name) {
			$this->counts["as $name"] = ($this->counts["as $name"] ?? 0) + 1;
		}
	}

	/**
	 * @param list<Step> $program
	 * @param array{string, string} $broken
	 * @return array{list<Step>, array{string, string}} a program that breaks the same promise, and has no step to spare
	 */
	private function shrink(array $program, int $seed, array $broken): array
	{
		foreach (Step::shorter($program) as $shorter) {
			$still = $this->check($shorter, $seed, everyMoment: str_contains($broken[0], 'overtaken'));
			if ($still !== null && $still[0] === $broken[0]) {
				return $this->shrink($shorter, $seed, $still);
			}
		}
		return [$program, $broken];
	}
}
