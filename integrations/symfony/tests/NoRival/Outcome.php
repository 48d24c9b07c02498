<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Closure;

/** What can be seen of one execution of a program. */
final class Outcome
{
	/** @var list<string> what the steps have read, and how each delivery has ended */
	public array $trace = [];

	/** @var list<string> the charges of the payment provider, which no rollback undoes */
	public array $payments = [];

	/** @var list<string> what the deferred messages have sent */
	public array $mails = [];

	/** @var array<string, list<string>> */
	public array $tables = [];

	/** @var array<string, true> the keys of NoRivalTest::INTENDED that the program has met */
	public array $situations = [];

	/** @var array<int, string> the messages of the failures by their place in the trace. They are not compared */
	public array $errors = [];

	/** @var array<int, true> the steps that have had their one failure */
	public array $failedSteps = [];

	/** @var (Closure(Closure): mixed)|null performs the next step that is no block, and therefore takes no lock */
	public ?Closure $aroundNextStep = null;

	/** @param Closure(): void $beforeStep called before each step, and at the end of each block */
	public function __construct(public readonly Closure $beforeStep)
	{
	}

	/** @return array<string, list<string>> */
	public function comparable(): array
	{
		sort($this->mails);
		return $this->tables + ['payments' => $this->payments, 'mails' => $this->mails, 'trace' => $this->trace];
	}
}
