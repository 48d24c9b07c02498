<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Checkpoint;

use Illuminate\Support\Facades\Cache;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use stdClass;

/** The log says what Redis answered to the renewals of a lock that was lost. */
final class RenewalFailureTest extends ApplicationTestCase
{
	protected function setUp(): void
	{
		parent::setUp();
		$this->redis()->rawCommand('ACL', 'SETUSER', $this->id, 'on', '>secret', '~*', '+@all');
		$this->beforeApplicationDestroyed(fn () => $this->redis()->rawCommand('ACL', 'DELUSER', $this->id));
		$dsn = str_replace('://', "://$this->id:secret@", $this->store()->clientArguments()[0]);
		config(['cache.stores.redislock.servers' => $dsn, 'redislock.task_lease' => 1]);
		Cache::forgetDriver('redislock');
	}

	public function testAJob(): void
	{
		$reports = $this->collectReports();
		(new Fenced('job'))->expireAfter(1)->interruptAfter(INF)->handle(new stdClass(), fn () => $this->lose('job'));
		$this->assertCount(1, $reports);
		$this->assertMatchesRegularExpression('/last renewal failed .*NOPERM/', $reports[0]->getMessage());
	}

	public function testATask(): void
	{
		$lock = $this->store()->taskLock('task', 600, 'a task');
		$this->assertTrue($lock->get());
		$this->lose('task');
		$this->assertFalse($lock->release());
		$log = (string) file_get_contents($this->environment()['TEST_LOG']);
		$this->assertMatchesRegularExpression('/A task lost its lock.*last renewal failed .*NOPERM/', $log);
		$this->assertStringNotContainsString('secret', $log);
	}

	private function lose(string $name): void
	{
		$this->redis()->rawCommand('ACL', 'SETUSER', $this->id, '-evalsha', '-eval');
		$this->until(fn () => $this->redis()->exists($this->key($name)) === 0);
		$this->redis()->rawCommand('ACL', 'SETUSER', $this->id, '+evalsha', '+eval');
	}
}
