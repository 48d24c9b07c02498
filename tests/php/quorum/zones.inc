<?php
/* Three zones with one node of a quorum each, and a network between them that takes its time. */

declare(strict_types=1);

require_once __DIR__ . '/quorum.inc';

final class Zones
{
	/** Passes bytes on after half a round trip. $argument: the sockets of the nodes, and the round trip in ms. */
	private const NETWORK = <<<'PHP'
		[$sockets, $milliseconds] = $argument;
		$context = stream_context_create(['socket' => ['tcp_nodelay' => true, 'backlog' => 512]]);
		$listen = fn () => stream_socket_server('tcp://127.0.0.1:0', context: $context);
		$listeners = array_map($listen, $sockets);
		tell(array_map(fn ($listener) => stream_socket_get_name($listener, false), $listeners));
		$streams = $peers = [];
		$inFlight = new SplQueue();
		while (true) {
			$read = [STDIN, ...$listeners, ...$streams];
			$sleep = $inFlight->isEmpty() ? 1_000_000 : max(0, intdiv($inFlight->bottom()[0] - hrtime(true), 1000));
			stream_select($read, $none, $none, 0, $sleep);
			foreach ($read as $stream) {
				if ($stream === STDIN) {
					hear();
				} elseif (($node = array_search($stream, $listeners, true)) !== false) {
					$client = stream_socket_accept($stream);
					$server = @stream_socket_client("unix://$sockets[$node]");
					foreach ($server ? [[$client, $server], [$server, $client]] : [] as [$one, $other]) {
						stream_set_read_buffer($one, 0);
						$streams[(int) $one] = $one;
						$peers[(int) $one] = $other;
					}
					unset($client, $server, $one, $other);
				} else {
					$bytes = (string) @fread($stream, 65536);
					$inFlight[] = [hrtime(true) + $milliseconds * 500_000, $peers[(int) $stream], $bytes];
					if ($bytes === '') {
						unset($streams[(int) $stream], $peers[(int) $stream]);
					}
				}
			}
			while (!$inFlight->isEmpty() && $inFlight->bottom()[0] <= hrtime(true)) {
				[, $to, $bytes] = $inFlight->dequeue();
				$bytes === '' ? @stream_socket_shutdown($to, STREAM_SHUT_WR) : @fwrite($to, $bytes);
			}
		}
		PHP;

	private Worker $network;
	/** @var list<string> the address of each node as the other zones see it */
	private array $addresses;

	public function __construct(private readonly Quorum $quorum, int $milliseconds)
	{
		$sockets = array_map(fn (RedisServer $node) => $node->socket, $quorum->nodes);
		$this->network = new Worker(self::NETWORK, [$sockets, $milliseconds]);
		$this->addresses = $this->network->hear();
	}

	/** @return list<string> the DSNs for a machine in that zone */
	public function dsns(int $zone, string $credentials = ''): array
	{
		$dsns = $this->quorum->dsns($credentials);
		foreach ($this->addresses as $i => $address) {
			if ($i !== $zone) {
				$dsns[$i] = 'redis://' . ($credentials === '' ? '' : "$credentials@") . $address;
			}
		}
		return $dsns;
	}
}

/**
 * One machine in each of these zones starts each job at the same moment, without a wait.
 *
 * @param list<int> $machines
 * @return list<int|string> for each job how often it ran, or what went wrong
 */
function run_cron_jobs(Zones $zones, array $machines, string $name, int $jobs, float $timeout): array
{
	$code = <<<'PHP'
		[$dsns, $timeout] = $argument;
		$client = new RedisLock\Client($dsns, prefix(), connectTimeout: $timeout, timeout: $timeout);
		ready();
		while (true) {
			try {
				tell($client->lock(hear(), 100.0)->synchronized(fn () => 1, minHold: 100.0));
			} catch (RedisLock\NotAcquiredException) {
				tell(0);
			} catch (RedisLock\RedisLockException $failure) {
				tell($failure->getMessage());
			}
		}
		PHP;
	$workers = array_map(fn (int $zone) => new Worker($code, [$zones->dsns($zone), $timeout]), $machines);
	start_together($workers);
	$runs = [];
	for ($job = 0; $job < $jobs; $job++) {
		array_map(fn (Worker $worker) => $worker->tell("$name $job"), $workers);
		$said = array_map(fn (Worker $worker) => $worker->hear(), $workers);
		$runs[] = current(array_filter($said, is_string(...))) ?: array_sum($said);
	}
	array_map(fn (Worker $worker) => $worker->end(), $workers);
	return $runs;
}
