<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

/** One call of once(), and what its caller has learnt. */
final class Call
{
	/** null: it threw. */
	public ?bool $result = null;

	public bool $hasRun = false;

	/** It returned true, and each transaction around it has reported a commit. */
	public bool $isPromised = false;

	/** The callback has ended the transaction of once(), or has reconnected. */
	public bool $isMisused = false;

	/** @var list<string> the marks that its callback has tried to write */
	public array $tried = [];

	/** @var list<string> those that the callback has written and has not rolled back, once it has returned */
	public array $kept = [];

	public function __construct(public readonly string $id)
	{
	}
}
