<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use Closure;
use Psr\Log\AbstractLogger;
use Stringable;

/** The application's logger and handler. Doctrine logs each statement before it runs. */
final class Probe extends AbstractLogger
{
	/** @var list<string> labels */
	public array $handled = [];

	/** @var list<string> */
	public array $statements = [];

	/** @var list<string> those about waking */
	public array $warnings = [];

	/** @var array<string, Closure> by label: what the handler does, once */
	public array $during = [];

	/** @var array<string, Closure> by a part of a statement: what happens before it, once */
	public array $before = [];

	public function __invoke(Task $task): void
	{
		$action = $this->during[$task->label] ?? null;
		unset($this->during[$task->label]);
		$action?->__invoke();
		$this->handled[] = $task->label;
	}

	public function log($level, string|Stringable $message, array $context = []): void
	{
		if (str_contains("$message", 'could not make a requeued message available')) {
			$this->warnings[] = $context['problem'];
		}
		if (!isset($context['sql'])) {
			return;
		}
		$this->statements[] = $context['sql'];
		foreach ($this->before as $part => $action) {
			if (str_contains($context['sql'], $part)) {
				unset($this->before[$part]);
				$action();
			}
		}
	}
}
