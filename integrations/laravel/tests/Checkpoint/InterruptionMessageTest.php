<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Checkpoint;

use Illuminate\Database\DetectsConcurrencyErrors;
use Illuminate\Database\DetectsLostConnections;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisLock\LostException;
use RedisServer;

require_once __DIR__ . '/../../../../tests/php/quorum/quorum.inc';

/** Laravel repeats a statement or a transaction if it finds one of its phrases in an exception's message. */
final class InterruptionMessageTest extends ApplicationTestCase
{
	use DetectsConcurrencyErrors;
	use DetectsLostConnections;

	#[TestWith(['lock', 1, 'query_wait_timeout'])]
	#[TestWith(['read lock', 1, 'deadlock detected'])]
	#[TestWith(['semaphore', 1, 'ORA-03114'])]
	#[TestWith(['set', 1, 'database is locked'])]
	#[TestWith(['lock', 3, 'plain'])]
	public function testLaravelFindsNoPhraseButTheLogHasTheCause(string $kind, int $count, string $name): void
	{
		$servers = array_map(static fn () => RedisServer::start(), range(1, $count));
		$dsns = array_map(static fn (RedisServer $server) => $server->dsn(), $servers);
		$client = new Client($count === 1 ? $dsns[0] : $dsns);
		if ($count > 1) {
			$client->initializeQuorum();
		}
		$holder = match ($kind) {
			'set' => $client->locks([$name, "$name 2"], 2.0, renewFor: 600.0),
			'semaphore' => $client->semaphore($name, 2, 2.0, renewFor: 600.0),
			default => $client->lock($name, 2.0, renewFor: 600.0),
		};
		$this->assertNotNull($kind === 'read lock' ? $holder->acquireRead(20.0) : $holder->acquire(20.0));
		try {
			$holder->guard(function () use ($servers, $dsns): void {
				array_map(static fn (string $dsn) => unlink(substr(strtok($dsn, '?'), strlen('unix://'))), $dsns);
				array_map(static fn (RedisServer $server) => $server->kill(), $servers);
				$this->until(static fn () => false);
			}, grace: 0.0);
			$this->fail('it was not interrupted');
		} catch (LostException $lost) {
			$this->assertTrue($holder->wasInterrupted());
		}

		$this->assertFalse($this->causedByLostConnection($lost), $lost->getMessage());
		$this->assertFalse($this->causedByConcurrencyError($lost), $lost->getMessage());
		$this->assertTrue($this->causedByLostConnection($lost->getPrevious()));
		report($lost);
		$log = (string) file_get_contents($this->environment()['TEST_LOG']);
		$this->assertMatchesRegularExpression("/$name.*No such file or directory/", $log);
	}
}
