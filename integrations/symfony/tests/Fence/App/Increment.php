<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

/** The message of the tests in integrations/pdo/tests/Faults. */
final class Increment
{
	/** @param string $form words that say how the handler is written */
	public function __construct(private readonly string $form)
	{
	}

	public function is(string $word): bool
	{
		return in_array($word, explode(' ', $this->form), true);
	}
}
