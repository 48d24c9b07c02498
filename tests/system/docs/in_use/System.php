<?php

declare(strict_types=1);

/** A master, two replicas and three sentinels, with configuration files and an application. */
final class System
{
	/** So long that only a failover that the test asks for takes place, even on a busy machine. */
	private const DOWN_AFTER = 60_000;

	public readonly Watched $watched;
	public readonly Application $application;

	/** @param array<string, string|list<string>> $options as in redis.conf */
	public function __construct(private readonly string $scene, array $options)
	{
		$watched = new Watched($options, downAfter: self::DOWN_AFTER, file: true);
		$this->watched = $watched;
		$this->application = new Application($scene, $watched->master(...), $watched->dsn());
		$this->application->serve('at first');
	}

	/**
	 * Follows the section, and serves a request after each of its commands.
	 *
	 * @param array<string, Closure(): void> $steps see Section::follow()
	 * @param string|null $setting what the procedure is meant to change
	 */
	public function follow(Section $section, array $steps = [], ?string $setting = null): void
	{
		$lines = [];
		// A checklist may say this in its own words, instead of linking to "Persisting changes".
		$steps['/edit the configuration file|add both settings to `redis.conf`/'] = function () use (&$lines): void {
			foreach ($this->watched->servers as $server) {
				array_map($server->addToFile(...), $lines);
			}
		};
		$section->follow(function (array $words) use ($section, &$lines): void {
			if (array_slice($words, 0, 2) === ['CONFIG', 'SET']) {
				$lines[] = implode(' ', array_slice($words, 2));
			}
			$servers = $words[0] === 'SENTINEL' ? $this->watched->sentinels : $section->choose($this->awake());
			foreach ($servers as $server) {
				$server->connect()->must(...str_replace('mymaster', Watched::NAME, $words));
			}
			$this->application->serve('after ' . implode(' ', array_slice($words, 0, 4)));
		}, $steps);
		$line = $setting === null ? null : $section->lineForFile($setting);
		foreach ($line === null ? [] : $this->watched->servers as $server) {
			$server->addToFile($line);
		}
	}

	public function waitForFiles(): void
	{
		foreach ($this->awake() as $server) {
			wait_until(fn () => self::hasWrittenItsFile($server), 'the append-only file is written');
		}
	}

	/** Restarts the replicas and then the master. Returns whether the replicas and sentinels have found it again. */
	public function restart(): bool
	{
		foreach (array_reverse($this->awake()) as $server) {
			// Redis refuses to stop while it writes its first file, so the shutdown would never return.
			if (!self::hasWrittenItsFile($server)) {
				throw new RuntimeException('the text does not wait for the append-only file before a restart');
			}
			$server->shutDown();
			$server->boot();
		}
		$master = $this->watched->master()->connect();
		$replicas = count($this->awake()) - 1;
		$hasReplicas = fn () => count(preg_grep('/state=online/', $master->info('replication'))) === $replicas;
		$isBack = $this->await($hasReplicas, 'the replicas have lost their master');
		$isBack = $this->await($this->sentinelsSeeMaster(...), 'the sentinels have lost their master') && $isBack;
		$isMaster = fn (RedisServer $server) => $server->connect()->info('replication')['role'] === 'master';
		$masters = count(array_filter($this->awake(), $isMaster));
		check($masters === 1, "$this->scene: after a restart, $masters masters grant locks");
		$this->application->verify('after a restart');
		return $isBack;
	}

	/** The master crashes, and stays down. */
	public function failOver(): void
	{
		$old = $this->watched->master();
		wait_until(fn () => is_replicated($old->connect()), 'the replicas have every write');
		$old->kill();
		$this->watched->waitReplaced($old);
		$this->watched->settle();
		$this->application->verify('after a failover');
	}

	/** The procedure must also have reached its goal. */
	public function expectSetting(string $name, string $value): void
	{
		$seen = $this->watched->master()->connect()->must('CONFIG', 'GET', $name)[1];
		same($value, $seen, "$this->scene: the new master's $name");
	}

	/** @return list<RedisServer> the servers that are running, with the master first */
	public function awake(): array
	{
		$master = $this->watched->master();
		$isReplica = fn (RedisServer $server) => $server !== $master && $server->isAwake();
		return [$master, ...array_filter($this->watched->servers, $isReplica)];
	}

	public static function hasWrittenItsFile(RedisServer $server): bool
	{
		$info = $server->connect()->info('persistence');
		return $info['aof_rewrite_in_progress'] === '0' && $info['aof_rewrite_scheduled'] === '0';
	}

	private function sentinelsSeeMaster(): bool
	{
		// A sentinel only subscribes to this channel once it has logged in.
		$master = $this->watched->master()->connect();
		return $master->must('PUBSUB', 'NUMSUB', '__sentinel__:hello')[1] === count($this->watched->sentinels);
	}

	private function await(Closure $condition, string $loss): bool
	{
		try {
			$holds = wait_until($condition, $loss, 60.0, 0.05);
		} catch (RuntimeException) {
			$holds = false;
		}
		check($holds, "$this->scene: after a restart, $loss");
		return $holds;
	}
}
