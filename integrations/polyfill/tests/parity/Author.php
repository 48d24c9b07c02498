<?php

declare(strict_types=1);

namespace RedisLock\Parity;

use Random\Engine\Xoshiro256StarStar;
use Random\Randomizer;

/** Writes the program of a seed. */
final class Author
{
	private const FATES = [
		[Fault::COMMAND_LOST, Fault::PASSES],
		[Fault::COMMAND_LOST, Fault::COMMAND_LOST],
		[Fault::COMMAND_LOST, Fault::LOADING],
		[Fault::COMMAND_LOST, Fault::REPLY_LOST],
		[Fault::REPLY_LOST, Fault::PASSES],
		[Fault::REPLY_LOST, Fault::COMMAND_LOST],
		[Fault::REPLY_LOST, Fault::REPLY_LOST],
		[Fault::REPLY_LOST, Fault::LOADING],
		[Fault::REPLY_LOST, Fault::NOREPLICAS],
		[Fault::REPLY_LOST_AND_EXPIRY, Fault::PASSES],
		[Fault::LOADING, Fault::LOADING],
		[Fault::NOREPLICAS, Fault::NOREPLICAS],
	];

	private readonly Randomizer $dice;
	/** In percent of the steps. */
	private readonly int $faultRate;
	/** @var array<string, array{string, array<string, mixed>}> */
	private array $objects = [];
	/** @var array<string, true> A guess at who holds a lock, so that most calls are not simply misuse. */
	private array $holders = [];
	/** @var list<string> whose callbacks are probably running */
	private array $callbacks = [];
	/** The object whose token is most worth using. */
	private string $lastHolder = 'A';

	public function __construct(int $seed)
	{
		$this->dice = new Randomizer(new Xoshiro256StarStar($seed));
		$this->faultRate = $this->pick([0, 20, 40]);
	}

	public function write(): Program
	{
		$kinds = $this->pick([['lock'], ['lock'], ['lock'], ['semaphore'], ['semaphore', 'lock'], ['locks', 'lock']]);
		$common = ['ttl' => Step::TTL * Step::UNIT] + $this->pick([[], [], ['label' => 'job']]);
		$limit = $this->dice->getInt(2, 3);
		foreach ($this->pick([['A', 'B'], ['A', 'B', 'C']]) as $who) {
			$kind = $who === 'A' ? $kinds[0] : $this->pick($kinds);
			$this->objects[$who] = [$kind, $common + match ($kind) {
				'lock' => ['name' => $kinds[0] === 'locks' ? $this->pick(['x', 'y']) : 'x'],
				'semaphore' => ['name' => 'x', 'limit' => $limit, 'weight' => $this->pick([1, 1, 2])],
				// The extension acquires more than two locks in batches.
				'locks' => ['names' => $this->pick([['x', 'y'], ['y', 'z'], ['x', 'y', 'z']])],
			}];
		}
		$steps = [];
		for ($count = $this->dice->getInt(6, 16); count($steps) < $count;) {
			$isHandOver = $steps !== [] && end($steps)->call === 'detach' && $this->chance(70);
			$steps[] = $step = $isHandOver ? $this->attach(end($steps)->who) : $this->step();
			// What users do after an exception: they try again.
			if ($step->fault !== null && $step->who !== 'callback' && $this->chance(40)) {
				$steps[] = $step->with(null);
			}
		}
		return new Program($this->objects, $steps);
	}

	private function attach(string $from): Step
	{
		$peers = array_filter($this->objects, fn (array $object) => $object[0] === $this->objects[$from][0]);
		$who = $this->lastHolder = $this->pick(array_keys($peers));
		$this->holders[$who] = true;
		return $this->disturb(new Step($who, 'attach', ['tokenOf' => $from]), $who, 2 * $this->faultRate);
	}

	private function step(): Step
	{
		if ($this->callbacks !== [] && $this->chance(35)) {
			$who = array_pop($this->callbacks);
			unset($this->holders[$who]);
			return $this->disturb(new Step('callback', $this->pick(['returns', 'returns', 'throws'])), $who);
		}
		if ($this->chance(10)) {
			$call = $this->faultRate > 0 && $this->chance(40) ? 'passesInRedis' : 'passes';
			return new Step('time', $call, ['units' => $this->pick([2, 6, 11])]);
		}
		if ($this->chance(10)) {
			$target = ['name' => 'x', 'tokenOf' => $this->lastHolder];
			return $this->disturb(new Step('client', ...$this->pick([
				['forceRelease', ['name' => $this->nameOf($this->lastHolder)]],
				['release', $target],
				['renew', $target + ['ttl' => Step::LONG_TTL * Step::UNIT]],
			])), $this->lastHolder);
		}
		$who = $this->pick(array_keys($this->objects));
		$acquires = isset($this->holders[$who]) === $this->chance(20);
		$step = new Step($who, ...$this->pick($acquires ? $this->acquisitions($who) : $this->uses($who)));
		if ($acquires) {
			$this->holders[$this->lastHolder = $who] = true;
		} elseif (in_array($step->call, ['release', 'detach', 'destroy'], true)) {
			unset($this->holders[$who]);
		}
		if (in_array($step->call, Actors::WITH_CALLBACK, true)) {
			$this->callbacks[] = $who;
		}
		return $this->disturb($step, $who);
	}

	/** @return list<array{0: string, 1?: array<string, mixed>}> */
	private function acquisitions(string $who): array
	{
		$attach = ['attach', ['tokenOf' => $this->lastHolder]];
		$shared = ['acquire', ['token' => Step::SHARED_TOKEN]];
		$read = ['acquireRead'];
		$synchronized = ['synchronized', $this->pick([[], [], ['minHold' => Step::MIN_HOLD * Step::UNIT]])];
		return [['acquire'], ['acquire'], $synchronized, ...match ($this->objects[$who][0]) {
			'lock' => [$attach, $attach, $attach, $shared, $shared, $read, $read, ['synchronizedRead']],
			'semaphore' => [$attach, $attach],
			'locks' => [],
		}];
	}

	/** @return list<array{0: string, 1?: array<string, mixed>}> */
	private function uses(string $who): array
	{
		$kind = $this->objects[$who][0];
		return [
			['release'],
			['release'],
			['release', ['minHold' => Step::MIN_HOLD * Step::UNIT]],
			['renew'],
			['renew', ['ttl' => Step::LONG_TTL * Step::UNIT]],
			['guard'],
			[$this->pick(['assertHeld', 'checkpoint'])],
			['destroy'],
			...$kind === 'lock' ? [['upgrade'], ['upgrade'], ['downgrade'], ['downgrade'], ['downgrade']] : [],
			...$kind === 'locks' ? [] : [['detach'], ['detach'], ['release', ['confirm' => false]]],
		];
	}

	/** Sometimes adds a fault. The extension awaits no reply in a destructor, or with confirm: false. */
	private function disturb(Step $step, string $who, ?int $rate = null): Step
	{
		$scripts = match ($step->call) {
			'acquire', 'acquireRead', 'synchronized', 'synchronizedRead' => ['acquire', 'permit_acquire'],
			'attach' => $this->pick([['attach'], ['permit_acquire']]),
			'renew' => ['renew', 'permit_renew'],
			'upgrade', 'downgrade' => ['permit_turn'],
			'release', 'returns', 'throws' => isset($step->arguments['confirm']) ? [] : Step::RELEASES,
			'forceRelease' => ['force_release'],
			default => [],
		};
		if ($scripts === [] || !$this->chance($rate ?? $this->faultRate)) {
			return $step;
		}
		$name = $step->arguments['name'] ?? $this->nameOf($who);
		return $step->with(new Fault($scripts, $name, ...$this->pick(self::FATES)));
	}

	private function nameOf(string $who): string
	{
		return $this->pick((new Program($this->objects, []))->names($who));
	}

	private function chance(int $percent): bool
	{
		return $this->dice->getInt(1, 100) <= $percent;
	}

	private function pick(array $choices): mixed
	{
		return $choices[$this->dice->getInt(0, count($choices) - 1)];
	}
}
