<?php

declare(strict_types=1);

namespace App\Jobs;

use Closure;
use Illuminate\Contracts\Queue\ShouldBeUniqueUntilProcessing;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Cache;
use RuntimeException;

/** Is unique until processing, and fails in the given way before its handle() runs. */
final class UnstartedJob implements ShouldQueue, ShouldBeUniqueUntilProcessing
{
	use Queueable;

	public bool $dispatchesSuccessor = false;

	public function __construct(public string $way)
	{
	}

	/** @param array<string, mixed> $values */
	public function __unserialize(array $values): void
	{
		if ($values['way'] === 'cannot be restored') {
			throw new RuntimeException('outdated payload');
		}
		foreach ($values as $name => $value) {
			$this->$name = $value;
		}
	}

	/** @return list<Closure> */
	public function middleware(): array
	{
		return [match ($this->way) {
			'has no tries left' => static fn (self $job) => $job->release(0),
			'cannot list its middleware' => throw new RuntimeException('no middleware'),
			'middleware throws' => static fn () => throw new RuntimeException('refused'),
			'middleware fails it' => static fn (self $job) => $job->fail(),
			'middleware releases and fails it' => static fn (self $job) => [$job->release(600), $job->fail()],
			'times out while it waits' => static fn () => Cache::lock('held', 10)->block(30),
		}];
	}

	public function handle(): void
	{
	}

	public function failed(): void
	{
		if ($this->dispatchesSuccessor) {
			dispatch(new self('has no tries left'))->onQueue('successors');
		}
	}
}
