<?php

/* The queue of the worker in docs/pdo/README.md. It prints what becomes of each job. */

declare(strict_types=1);

require __DIR__ . '/shop.inc';

final class Queue
{
	/** @param list<array{string, int, ?Throwable}> $jobs a payment, its account, and what its work throws */
	public function __construct(public array $jobs)
	{
	}

	public function reserve(): ?object
	{
		$job = array_shift($this->jobs);
		return $job ? (object) array_combine(['paymentId', 'accountId', 'problem'], $job) : null;
	}

	public function acknowledge(object $job): void
	{
		echo "$job->paymentId acknowledged\n";
	}

	public function retryLater(object $job): void
	{
		echo "$job->paymentId retried\n";
	}

	public function fail(object $job, Throwable $cause): void
	{
		echo "$job->paymentId failed\n";
	}
}

$queue = new Queue([['a', 1, null]]);
$handle = function (object $job) use ($db): void {
	$db->exec("UPDATE account SET cents = cents + 1 WHERE id = $job->accountId");
	if ($job->problem !== null) {
		throw $job->problem;
	}
};
