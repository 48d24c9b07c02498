<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use RedisLock\Tests\Transactions\Frontends\Dbal;
use RedisLock\Tests\Transactions\Frontends\PlainPdo;

/** Tries the program of a seed, and shrinks it if it breaks a promise. */
final class Simulation
{
	/** @var array<string, int> in how many programs each thing has happened */
	public array $counts = [];

	private readonly Checks $checks;

	public function __construct(private readonly Worker $worker)
	{
		$this->checks = new Checks($worker->frontend instanceof PlainPdo, $worker->database->driver);
	}

	/** @return string|null a report; null: all promises were kept */
	public function try(int $seed, bool $shrinks): ?string
	{
		if ($this->worker->frontend instanceof Dbal) {
			$this->worker->frontend->useMiddleware(intdiv($seed, 20) % 3 === 2);
		}
		$program = (new Generator($seed, $this->worker->database->lacks($seed)))->program();
		$this->worker->trace->add("=== seed $seed: " . Step::show($program));
		$thenCleanUp = $seed % 4 === 0;
		$broken = $this->check($program, $thenCleanUp, static fn (int $moments): array => [crc32("$seed") % max($moments, 1)]);
		if ($broken === null) {
			return null;
		}
		if ($shrinks) {
			[$program, $broken] = $this->shrink($program, $broken, $thenCleanUp);
		}
		return "BROKEN by seed $seed, $broken[0]: $broken[1]\n    " . Step::show($program);
	}

	/**
	 * @param list<Step> $program
	 * @param callable(int): list<int> $choose the moments at which to overtake, out of so many
	 * @return array{string, string}|null the first broken promise, and how
	 */
	private function check(array $program, bool $thenCleanUp, callable $choose): ?array
	{
		$control = $this->worker->control($program);
		$fenced = $this->worker->fenced($program);
		$broken = array_filter([
			'once' => $this->checks->once($fenced),
			'same rows' => $this->checks->sameRows($fenced, $control),
			'next job' => $this->checks->nextJob($fenced, $control),
		]);
		foreach ($broken === [] ? $choose($fenced->moments) : [] as $moment) {
			$late = $this->worker->overtaken($program, $moment, $thenCleanUp);
			$retry = $late->execution->calls === [] ? [] : [$this->worker->retry($program)];
			$broken = array_filter([
				'overtaken' => $this->checks->overtaken($late, $fenced),
				'once, overtaken and retried' => $this->checks->once($late, ...$retry),
				'next job after an overtaken one' => $this->checks->nextJob($late, $control),
			]);
			if ($broken !== []) {
				break;
			}
		}
		return $broken === [] ? null : [key($broken), current($broken)];
	}

	/**
	 * @param list<Step> $program
	 * @param array{string, string} $broken
	 * @return array{list<Step>, array{string, string}} a program that breaks the same promise, and has no step to spare
	 */
	private function shrink(array $program, array $broken, bool $thenCleanUp): array
	{
		$choose = static fn (int $moments): array => str_contains($broken[0], 'overtaken') ? range(0, $moments) : [];
		foreach (Step::shorter($program) as $shorter) {
			$still = $this->check($shorter, $thenCleanUp, $choose);
			if ($still !== null && $still[0] === $broken[0]) {
				return $this->shrink($shorter, $still, $thenCleanUp);
			}
		}
		return [$program, $broken];
	}
}
