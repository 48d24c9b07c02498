<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Folder;
use ReflectionProperty;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;

/** The connection ends at the commit of once(), whose handler then defers a message. */
#[Group('fence')]
final class OnceLostReplyTest extends FenceTestCase
{
	private Shop $app;

	private Child $relay;

	private int $followUps = 0;

	protected function tearDown(): void
	{
		parent::tearDown();
		posix_kill($this->relay->pid, SIGKILL);
		$this->relay->wait();
		unset($this->app);
	}

	public static function commits(): iterable
	{
		foreach (['pgsql', 'mysql'] as $driver) {
			foreach (['once', 'outer once', 'handler', 'doctrine_transaction'] as $committer) {
				yield "$driver, $committer" => [$driver, $committer];
			}
		}
	}

	#[DataProvider('commits')]
	public function testARetryOnlySendsTheMessageAfterALostReply(string $driver, string $committer): void
	{
		$this->assertRetryFinishes($this->start($driver, $committer, 'before the reply'), ['charged']);
	}

	#[DataProvider('commits')]
	public function testARetryDoesAllTheWorkAfterALostCommit(string $driver, string $committer): void
	{
		$this->assertRetryFinishes($this->start($driver, $committer, 'before the commit'), []);
	}

	/** PostgreSQL refuses every statement of a failed transaction, which must not be taken for a lost connection. */
	public function testASendersLaterWriteDoesNotCommitWithoutItsEarlierOne(): void
	{
		$this->start('pgsql', 'once', 'after the reply');
		$this->failureOf(fn () => $this->app->db->transactional(function (Connection $db): void {
			$db->insert('notes', ['body' => 'debit']);
			$this->failureOf(fn () => $this->app->dispatch(new Work(function () use ($db): void {
				$this->charge();
				$db->fetchOne('SELECT 1 / 0');
			})));
			$db->insert('notes', ['body' => 'credit']);
		}));
		$this->assertSame([], $this->app->notes());
	}

	private function assertRetryFinishes(Closure $attempt, array $committed): void
	{
		$this->failureOf($attempt);
		$this->app->db->close();
		// The relay serves this query once the server has finished with the first connection.
		$this->assertSame($committed, $this->app->db->fetchFirstColumn('SELECT body FROM notes'));
		$attempt();
		$this->assertSame([['charged'], 1], [$this->app->notes(), $this->followUps]);
	}

	/** @return Closure one attempt of the message */
	private function start(string $driver, string $committer, string $cut): Closure
	{
		$this->app = $this->shop($driver, [
			'once' => true,
			'redislock' => ['fence_writes' => true],
			'middleware' => $committer === 'doctrine_transaction' ? [$committer] : [],
		]);
		$this->app->db->close();
		$params = $this->app->db->getParams();
		$server = $params['unix_socket'] ?? "{$params['host']}/.s.PGSQL.5432";
		$socket = Folder::make('cut') . '/' . basename($server);
		$listener = stream_socket_server("unix://$socket");
		$this->relay = Child::fork(static fn () => self::relay($listener, $server, $cut));
		$address = $driver === 'mysql' ? ['unix_socket' => $socket] : ['host' => dirname($socket)];
		(new ReflectionProperty(Connection::class, 'params'))->setValue($this->app->db, $address + $params);
		return fn () => $this->app->handle(function () use ($committer): void {
			match ($committer) {
				'outer once' => $this->app->service('once')->run('outer', $this->charge(...)),
				'handler' => $this->app->db->transactional($this->charge(...)),
				default => $this->charge(),
			};
			$this->app->dispatch(new Work(fn () => $this->followUps++), new DispatchAfterCurrentBusStamp());
		});
	}

	private function charge(): void
	{
		$this->app->service('once')->run('id', fn () => $this->app->db->insert('notes', ['body' => 'charged']));
	}

	/**
	 * Serves one connection at a time, and ends the first one at the commit of the charge.
	 *
	 * @param resource $listener
	 */
	private static function relay($listener, string $address, ?string $cut): void
	{
		while ($client = stream_socket_accept($listener, 60)) {
			$server = stream_socket_client("unix://$address");
			$requests = '';
			do {
				$ready = [$client, $server];
				stream_select($ready, $none, $none, null);
				$isRequest = in_array($client, $ready, true);
				$bytes = (string) stream_socket_recvfrom($isRequest ? $client : $server, 65536);
				$requests .= $isRequest ? $bytes : '';
				$isCut = $cut !== null && preg_match('/charged.*COMMIT/s', $requests) === 1
					&& $isRequest === ($cut === 'before the commit');
				if (!$isCut || $cut === 'after the reply') {
					fwrite($isRequest ? $server : $client, $bytes);
				}
			} while ($bytes !== '' && !$isCut);
			// Wait until the server is done, because MySQL answers the fence's check before it commits.
			stream_socket_shutdown($server, STREAM_SHUT_WR);
			stream_get_contents($server);
			fclose($client);
			$cut = null;
		}
	}
}
