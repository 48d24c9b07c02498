<?php
declare(strict_types=1);

require_once __DIR__ . '/model.inc';
require_once __DIR__ . '/../include/scripted_lock.inc';

/** Applies the same random events to the scripts and to the model, and throws where they disagree. */
final class RandomHistory
{
	public int $wakeUps = 0;
	public int $grantsAfterWaiting = 0;
	private FifoModel $model;
	private array $wants = [];
	private array $holders = [];
	private array $tickets = [];
	/** When each running waiter rechecks next. */
	private array $rechecks = [];
	private array $stopped = [];
	private array $log = [];

	/** @param list<array{int, int}> $kinds weights and limits to choose from */
	public function __construct(private ScriptedLock $lock, private array $kinds, private int $mostDeaths)
	{
		$this->model = new FifoModel();
		$lock->redis->must('FLUSHALL');
	}

	public function step(): void
	{
		match (mt_rand(1, 14)) {
			1, 2, 3, 4, 5, 6 => $this->arrive(true),
			7 => $this->arrive(false),
			8, 9, 10 => $this->release(),
			11 => $this->giveUp(),
			12 => $this->stop(),
			13 => $this->resume(),
			14 => $this->pass(mt_rand(1, 1_500_000)),
		};
		$this->model->admit();
		$this->claim();
		if ($this->holders != $this->model->holders) {
			throw new LogicException(json_encode([$this->log, 'holders' => $this->holders, 'model' => $this->model]));
		}
	}

	private function arrive(bool $waits): void
	{
		$name = sprintf('w%03d', count($this->wants));
		$this->model->waiters[$name] = $this->wants[$name] = $this->kinds[array_rand($this->kinds)];
		$this->log[] = "$name " . ($waits ? 'waits for ' : 'tries ') . implode('/', $this->wants[$name]);
		$this->acquire($name, $waits);
		$this->model->admit();
		if (!$waits) {
			unset($this->model->waiters[$name]);
		}
	}

	private function acquire(string $name, bool $waits): void
	{
		$answer = $this->lock->acquire($name, $this->wants[$name], $waits, $this->tickets[$name] ?? '');
		unset($this->rechecks[$name]);
		if (is_string($answer)) {
			$this->holders[$name] = $this->wants[$name][0];
			$this->grantsAfterWaiting += (int) isset($this->tickets[$name]);
		} elseif ($waits) {
			$this->tickets[$name] = $answer[2];
			$this->scheduleRecheck($name, $answer[1]);
		}
	}

	private function scheduleRecheck(string $name, int $left): void
	{
		$this->rechecks[$name] = $this->lock->now + 1000 * min($left + 2, mt_rand(900, 995));
	}

	private function release(): void
	{
		if ($this->holders !== []) {
			$name = array_rand($this->holders);
			$this->log[] = "$name releases";
			if ($this->holders[$name] === 0) {
				$this->lock->run('release', $name);
			} else {
				$this->lock->run('permit_release', $name, ...$this->wants[$name]);
			}
			unset($this->holders[$name], $this->model->holders[$name]);
		}
	}

	/** By a last try, or by a cancellation as after a signal. */
	private function giveUp(): void
	{
		if ($this->rechecks !== []) {
			$name = array_rand($this->rechecks);
			$this->log[] = "$name gives up";
			if (mt_rand(0, 1) === 0) {
				$this->acquire($name, false);
			} else {
				$this->lock->run('permit_poke', $this->tickets[$name], ...[...$this->wants[$name], '']);
			}
			unset($this->rechecks[$name], $this->model->waiters[$name]);
		}
	}

	/** Waiters go silent just before a release. Those that never resume are dead. */
	private function stop(): void
	{
		$silent = [];
		for ($i = mt_rand(1, $this->mostDeaths); $i > 0 && $this->rechecks !== []; $i--) {
			$name = mt_rand(0, 1) === 0 ? min(array_keys($this->rechecks)) : array_rand($this->rechecks);
			$this->log[] = "$name stops";
			$silent[$name] = $this->stopped[$name] = $this->wants[$name];
			unset($this->rechecks[$name]);
		}
		// After a writer, later readers may or may not enter with a silent one: it depends on when its ticket expires.
		if (!in_array([1, 0], $silent, true) || !in_array(0, $this->holders, true)) {
			$this->release();
		}
		$this->model->admit();
		$this->model->waiters = array_diff_key($this->model->waiters, $silent);
		$this->model->holders = array_diff_key($this->model->holders, $silent);
		$this->pass(1_000_000 + 500_000 * count($silent));
	}

	private function resume(): void
	{
		if ($this->stopped !== []) {
			$name = array_rand($this->stopped);
			$this->log[] = "$name resumes";
			unset($this->stopped[$name]);
			$this->model->waiters[$name] = $this->wants[$name];
			ksort($this->model->waiters);
			$this->lock->redis->must('DEL', $this->lock->key('wake') . ":{$this->tickets[$name]}");
			$this->recheck($name);
		}
	}

	private function recheck(string $name): void
	{
		$answer = $this->lock->run('permit_poke', $this->tickets[$name], ...$this->wants[$name]);
		$this->scheduleRecheck($name, $answer[1]);
	}

	private function pass(int $microseconds): void
	{
		$end = $this->lock->now + $microseconds;
		for ($this->claim(); $this->rechecks !== [] && min($this->rechecks) <= $end; $this->claim()) {
			$this->lock->advance(min($this->rechecks) - $this->lock->now);
			$this->recheck(array_search(min($this->rechecks), $this->rechecks, true));
		}
		$this->lock->advance($end - $this->lock->now);
	}

	/** Running waiters that were woken claim their reservations. */
	private function claim(): void
	{
		$lists = [];
		foreach (array_keys($this->rechecks) as $name) {
			$lists[$this->lock->key('wake') . ":{$this->tickets[$name]}"] = $name;
		}
		$popFirst = "for _, list in ipairs(KEYS) do if redis.call('LPOP', list) then return {list} end end";
		$words = [$popFirst, count($lists), ...array_keys($lists)];
		while ($lists !== [] && ($woken = $this->lock->redis->must('EVAL', ...$words)) !== null) {
			$this->wakeUps++;
			$this->acquire($lists[$woken[0]], true);
		}
	}
}
