<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Transports;

/** Without a transport, on sync:// and on doctrine://. */
final class BuiltInTransportsTest extends TransportTestCase
{
	protected static function names(): array
	{
		return ['none', 'sync', 'async'];
	}

	protected function transports(): array
	{
		return [];
	}

	public function testAMessageThatReachedItsLimitSurvivesARetryWhileTheLockIsHeld(): void
	{
		$this->start(settings: ['limit' => 1]);
		$other = $this->hold('a');
		$this->send('a', 'async', 'plain', false, false);
		$this->work('async', fn (): bool => $this->failed() === 1);
		$this->work('failed', fn (): bool => $this->failed() === 0);
		$other->release();
		$this->work('async', fn (): bool => $this->app->notes() === ['a']);
	}
}
