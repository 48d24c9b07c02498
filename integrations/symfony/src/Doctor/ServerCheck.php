<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use Closure;
use RedisLock\Client;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Internal;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Config\Dsn;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\LockStore;
use Throwable;

/**
 * Finds out whether a client of the application would refuse every lock, without connecting to a server. The doctor
 * command examines the real Client service, whereas a starting worker examines the substitute from standIn().
 *
 * @internal
 */
final class ServerCheck
{
	/** The variable has a line of its own in this text, so that the console does not wrap it. */
	private const NAME_A_SERVER = "Put this line into .env.local, with the same HOST on every machine:\n"
		. "REDISLOCK_DSN=redis://HOST:6379\nEven an empty variable in the environment overrides that file. "
		. "config/packages/redislock.yaml must have dsn: '%env(REDISLOCK_DSN)%'";

	/** @param Closure(): object $client the bundle's client, or the one with which the application replaces it */
	public function __construct(
		private readonly Settings $settings,
		private readonly Wiring $wiring,
		private readonly Closure $client,
	) {
	}

	/**
	 * Stops a worker at its start if it could not take any lock. Otherwise each handler that takes a lock would fail,
	 * perhaps after a first step that every retry repeats. Without a failure transport, the message would then be
	 * deleted.
	 */
	public function onWorkerStart(): void
	{
		Capabilities::checkVersion();
		$client = $this->refusingClient($this->usesClient() ? [$this->standIn(...)] : []);
		if ($client !== null) {
			throw new \Error(self::hasServer($client)
				? 'This worker does not start. ' . Internal::refusal($client)
				: 'No Redis server is set for locks, so this worker does not start. ' . self::NAME_A_SERVER);
		}
	}

	/** @return list<Finding> only a missing server, because the CLI reports a refused prefix itself */
	public function findings(): array
	{
		$isUsed = $this->usesClient() || $this->settings->get('session.enabled');
		$client = $this->refusingClient($isUsed ? [$this->client] : []);
		return $client === null || self::hasServer($client) ? [] : [new Finding(
			'no-address',
			'problem',
			'redislock.dsn is empty and php.ini sets no server, so the bundle refuses every lock',
			self::NAME_A_SERVER,
		)];
	}

	/** @return list<string> the DSNs of those resources of framework.lock that name their server themselves */
	public function ownDsns(): array
	{
		return array_values(array_filter(array_map(strval(...), $this->wiring->resources->all()), Dsn::isOurs(...)));
	}

	/**
	 * Whether the application uses the Client service. An application without redislock.dsn may have its DSNs in
	 * framework.lock, or take no lock at all.
	 */
	private function usesClient(): bool
	{
		return $this->settings->get('dsn') !== null || $this->wiring->takesLocks || $this->wiring->usesStore
			|| $this->wiring->usesSemaphores
			|| array_intersect($this->wiring->resources->all(), ['redislock', Client::class, LockStore::class]) !== [];
	}

	/**
	 * Returns a substitute client that takes the same settings from php.ini as the Client service. For the bundle's own
	 * service, this reads redislock.dsn, and the container then caches the value of its environment variable. This
	 * method resolves no other argument, and never builds the real service, because the other arguments and the service
	 * may depend on the first message's tenant.
	 */
	private function standIn(): object
	{
		$omits = $this->wiring->clientOmits;
		$ownServers = in_array('servers', $omits, true) ? null : 'redis://never-contacted.invalid';
		return ClientFactory::create(
			$this->wiring->hasOwnClient ? $ownServers : $this->settings->get('dsn'),
			in_array('prefix', $omits, true) ? null : 'unused:',
		);
	}

	/** @param list<Closure(): object> $factories */
	private function refusingClient(array $factories): ?Client
	{
		foreach ($this->ownDsns() as $dsn) {
			$factories[] = static fn (): object => ClientFactory::create($dsn);
		}
		foreach ($factories as $factory) {
			try {
				$client = $factory();
			} catch (Throwable) {
				// Skip a client that cannot be created. Its error is reported when a lock needs that client.
				continue;
			}
			if ($client instanceof Client && Internal::refusal($client) !== null) {
				return $client;
			}
		}
		return null;
	}

	private static function hasServer(Client $client): bool
	{
		return Internal::settings($client)['servers'] !== [];
	}
}
