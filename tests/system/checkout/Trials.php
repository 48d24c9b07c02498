<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use UnexpectedValueException;

/** Each public method of a subclass is a scene. A broken promise is an UnexpectedValueException. */
abstract class Trials
{
	/** What the present trial has done, for its report. */
	private string $trial = '';

	final public function __construct(protected readonly Shop $shop)
	{
	}

	/** Empties the shop, and returns the victim's call. */
	abstract protected function begin(string $story): array;

	/** Lets the shop recover as the page says, and checks its books. */
	abstract protected function audit(): void;

	/** @return list<list<mixed>> the calls for the name of something that others do meanwhile */
	abstract protected function callsOf(string $action): array;

	abstract protected function record(array $call, mixed $answer): void;

	/**
	 * @param list<string> $faults each is one of Shop::interrupt(), a colon, and what others do meanwhile
	 * @param string $from skips the steps before the one that has this text
	 */
	protected function atEachStep(string $story, array $faults, string $from = ''): void
	{
		$this->trial = "$story, undisturbed";
		$call = $this->begin($story);
		$this->record($call, $this->shop->resume($this->shop->runTo(null, $call)));
		$steps = $this->shop->network->steps;
		$this->audit();
		$first = array_key_first(array_filter($steps, static fn (string $step): bool => str_contains($step, $from)));
		$this->expect(true, $first !== null, "there is a step '$from'");

		foreach ($faults as $fault) {
			$step = $first;
			while ($this->tryAt($story, $step, $fault)) {
				$step++;
			}
			$this->expect(true, $step > $first, 'the victim reaches its first step');
		}
	}

	/** @return bool false if the victim has no such step */
	protected function tryAt(string $story, int|string $step, string $fault): bool
	{
		[$kind, $actions] = explode(': ', $fault);
		$call = $this->begin($story);
		$meanwhile = array_merge(...array_map($this->callsOf(...), explode(', ', $actions)));
		$answers = $this->shop->interrupt($call, $step, $kind, $meanwhile);
		if ($answers === null) {
			return false;
		}
		$steps = $this->shop->network->steps;
		$this->trial = "$story, $fault, at the step $step " . ($steps[$step] ?? '') . ', ' . json_encode($answers);
		array_map($this->record(...), [$call, ...$meanwhile], $answers);
		$this->audit();
		$this->trial = '';
		return true;
	}

	protected function call(array $call): mixed
	{
		$answer = $this->shop->call($call)[0];
		$this->record($call, $answer);
		return $answer;
	}

	/**
	 * The primary has the first attempt's commit, and no standby confirms anything. A read cannot tell whether the
	 * standby has that commit, so the repeat must wait for the standby before it charges.
	 */
	protected function repeatWithoutStandby(array $call): void
	{
		$this->shop->interrupt($call, 'provider confirm', 'kill', []);
		$this->setStandby("'absent'", 'absent');
		try {
			$waiting = "SELECT COUNT(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
			$repeat = $this->shop->callUntil(fn (): bool => $this->shop->value($waiting) > 0, $call);
			$charges = $this->shop->network->provider->charges();
		} finally {
			$this->setStandby('DEFAULT', '');
		}
		$this->record($call, $repeat()[0]);
		$this->expect([], $charges, 'the charges while the standby is away');
		$this->expect(1, count($this->shop->network->provider->charges()), 'the charges once it is back');
		$this->audit();
	}

	protected function expect(mixed $expected, mixed $seen, string $what): void
	{
		if ($expected !== $seen) {
			$values = sprintf('expected %s, but saw %s', json_encode($expected), json_encode($seen));
			throw new UnexpectedValueException("$what: $values. $this->trial");
		}
	}

	protected function expectFailure(mixed $answer, string $text, string $what): void
	{
		$this->expect(true, is_string($answer) && str_contains($answer, $text), "$what, and answers $answer");
	}

	private function setStandby(string $value, string $shown): void
	{
		$this->shop->execute("ALTER SYSTEM SET synchronous_standby_names = $value");
		$this->shop->execute('SELECT pg_reload_conf()');
		wait_until(fn (): bool => $this->shop->value('SHOW synchronous_standby_names') === $shown, 'the reload');
		// Commits only wait once the checkpointer has read the setting too, which it does before its next checkpoint.
		$this->shop->execute('CHECKPOINT');
	}
}
