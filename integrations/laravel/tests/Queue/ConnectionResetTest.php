<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Queue;

use App\Jobs\FencedJob;
use App\Jobs\PlainJob;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Tests\Support\QueueTestCase;
use RedisLock\UncertainException;

/** Laravel ends a worker if the message of a job's exception reads like that of a lost database connection. */
final class ConnectionResetTest extends QueueTestCase
{
	private int $port = 1;

	public function testTheWorkerRunsTheNextJob(): void
	{
		$proxy = stream_socket_server('tcp://127.0.0.1:0');
		$this->port = parse_url('tcp://' . stream_socket_get_name($proxy, false), PHP_URL_PORT);
		$job = new FencedJob('a');
		$job->store = 'dead';
		dispatch($job);
		dispatch(new PlainJob('next'));

		$worker = $this->worker('--stop-when-empty');
		$this->until(static function () use ($proxy, $worker): bool {
			self::resetNextConnection($proxy);
			return $worker->hasEnded();
		});

		$this->assertSame(UncertainException::class, $this->assertHeard('failed', 'a')['problem']);
		$this->assertSame(0, $this->jobsInQueue(), 'the worker has left the next job');
		$this->assertHeard('begun', 'next');
		$this->assertHeard('done', 'next');
		$this->assertStringContainsString('the connection was reset', DB::table('failed_jobs')->value('exception'));
	}

	protected function environment(): array
	{
		return parent::environment() + ['TEST_DEAD_PORT' => (string) $this->port];
	}

	/** Acts as a proxy whose Redis has died. Closing a socket that has unread data resets its connection. */
	private static function resetNextConnection($proxy): void
	{
		$connection = @stream_socket_accept($proxy, 0);
		if ($connection !== false) {
			stream_socket_recvfrom($connection, 1, STREAM_PEEK);
			fclose($connection);
		}
	}
}
