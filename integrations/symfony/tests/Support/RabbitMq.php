<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Support;

use RuntimeException;

/** A RabbitMQ of the tests' own, on loopback. It ends with this process, whatever happens to it. */
final class RabbitMq
{
	public readonly string $dsn;

	/** @var list<resource> */
	private array $processes = [];

	public function __construct()
	{
		$folder = Folder::make('rabbitmq');
		[$port, $mapperPort, $nodePort] = self::freePorts(3);
		$this->dsn = "amqp://guest:guest@127.0.0.1:$port";
		$environment = [
			'PATH' => (string) getenv('PATH'),
			'HOME' => $folder,
			'LANG' => 'C.UTF-8',
			'ERL_EPMD_ADDRESS' => '127.0.0.1',
			'ERL_EPMD_PORT' => $mapperPort,
			'RABBITMQ_NODENAME' => 'test@localhost',
			'RABBITMQ_NODE_IP_ADDRESS' => '127.0.0.1',
			'RABBITMQ_NODE_PORT' => $port,
			'RABBITMQ_DIST_PORT' => $nodePort,
			'RABBITMQ_MNESIA_BASE' => "$folder/data",
			'RABBITMQ_LOG_BASE' => "$folder/logs",
			'RABBITMQ_ENABLED_PLUGINS_FILE' => "$folder/plugins",
			// The start script then replaces itself with the server, which thus gets our signals.
			'RABBITMQ_ALLOW_INPUT' => '1',
			'RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS' =>
				'-noinput +sbwt none -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}',
		];
		$log = ['file', "$folder/output", 'a'];
		foreach (['epmd', '/usr/lib/rabbitmq/bin/rabbitmq-server'] as $program) {
			$command = ['setpriv', '--pdeathsig', 'KILL', $program];
			$this->processes[] = proc_open($command, [['null'], $log, $log], $pipes, $folder, $environment)
				?: throw new RuntimeException("$program does not start");
		}
		for ($end = time() + 300; !str_contains($output = file_get_contents($log[1]), 'completed with');) {
			if (time() > $end || !proc_get_status($this->processes[1])['running']) {
				throw new RuntimeException("RabbitMQ does not start: $output");
			}
			usleep(100_000);
		}
	}

	public function stop(): void
	{
		while ($process = array_pop($this->processes)) {
			proc_terminate($process, SIGKILL);
			proc_close($process);
		}
	}

	/** @return list<string> */
	private static function freePorts(int $count): array
	{
		$sockets = array_map(static fn () => stream_socket_server('tcp://127.0.0.1:0'), range(1, $count));
		return array_map(static fn ($one): string => explode(':', stream_socket_get_name($one, false))[1], $sockets);
	}
}
