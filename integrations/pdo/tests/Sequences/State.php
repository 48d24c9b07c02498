<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

/** What can affect the steps after a sequence. Of all sequences with the same state, the search continues only one. */
final class State
{
	/** @var array<string, mixed> what the application, PDO and the fence remember */
	public array $client = [];

	/** Whether the server has an open transaction. */
	public bool $isOpen = false;

	/** @var array<string, string|null> a summary of what a commit would store */
	public array $uncommitted = [];

	/** Whether the session sees an older fencing token than the job's in the fence table. */
	public bool $lacksClaim = false;
}
