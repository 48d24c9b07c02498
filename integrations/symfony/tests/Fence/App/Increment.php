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
		// Workers of the last release have no fenceWrites, and check the fence themselves.
		return in_array($word, explode(' ', getenv('TEST_RELEASE') ? 'race FenceGuard' : $this->form), true);
	}
}
