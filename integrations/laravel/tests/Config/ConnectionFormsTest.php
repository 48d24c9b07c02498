<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Config;

use Illuminate\Redis\Connectors\PhpRedisConnector;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Redis;
use InvalidArgumentException;
use PHPUnit\Framework\Attributes\DataProvider;
use RedisLock\FailureException;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use RedisServer;

require_once __DIR__ . '/../../../../tests/php/include/server.inc';

/**
 * For each form of config/database.php, the server must see the same key, database, user and TLS from redislock as from
 * Laravel's driver. Every server here has a plain port and one for TLS, and lets anybody in, so it hides no difference.
 */
final class ConnectionFormsTest extends ApplicationTestCase
{
	private const LOGIN = ['username' => 'app', 'password' => 'p@ss'];

	private const UNVERIFIED = ['verify_peer' => false, 'verify_peer_name' => false];

	/** @var array<string, RedisServer> */
	private static array $servers = [];

	/** @var array<string, string> what stands for a port or a file in the forms */
	private static array $places = [];

	public static function setUpBeforeClass(): void
	{
		$file = $_SERVER['TEST_WORK'] . '/localhost';
		$path = escapeshellarg($file);
		exec('openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1 -subj /CN=localhost'
			. " -addext subjectAltName=DNS:localhost -keyout $path.key -out $path.crt 2>&1");
		self::$places = ['%ca' => "$file.crt", '%key' => "$file.key"];
		$tls = ['tls-cert-file' => "$file.crt", 'tls-key-file' => "$file.key", 'tls-ca-cert-file' => "$file.crt"];
		$cluster = ['cluster-enabled' => 'yes', 'cluster-announce-ip' => '127.0.0.1'];
		$kinds = ['server' => [], 'node' => $cluster, 'safenode' => $cluster + ['tls-cluster' => 'yes']];
		foreach ($kinds as $name => $more) {
			$ports = ['port' => (string) free_port(), 'tls-port' => (string) free_port()];
			self::$places += ["%$name" => $ports['port'], "%tls$name" => $ports['tls-port']];
			self::$servers[$name] = RedisServer::start($ports + $tls + $more + ['tls-auth-clients' => 'optional']);
			$redis = self::$servers[$name]->connect();
			$redis->must('ACL', 'SETUSER', 'app', 'on', '>p@ss', '>123', '~*', '&*', '+@all');
			if ($more !== []) {
				$redis->must('CLUSTER', 'ADDSLOTS', ...range(0, 16383));
			}
		}
		self::$servers['sentinel'] = RedisServer::start([], tcp: true, sentinel: true);
		self::$servers['sentinel']->connect()
			->must('SENTINEL', 'MONITOR', 'm', '127.0.0.1', self::$places['%server'], 1);
		self::$places += ['%sentinel' => (string) self::$servers['sentinel']->port];
		self::$places += ['%socket' => self::$servers['server']->socket];
		foreach (['node', 'safenode'] as $name) {
			$redis = self::$servers[$name]->connect();
			wait_until(fn () => str_contains($redis->must('CLUSTER', 'INFO'), 'state:ok'), 'the cluster is up');
		}
	}

	public static function tearDownAfterClass(): void
	{
		self::$servers = [];
		parent::tearDownAfterClass();
	}

	/** @return iterable<string, array{array<string, mixed>}> database.redis */
	public static function forms(): iterable
	{
		$plain = ['host' => '127.0.0.1', 'port' => '%server'];
		$named = ['host' => 'localhost', 'port' => '%tlsserver'];
		$ca = ['cafile' => '%ca'];
		$one = static fn (mixed $connection, array $options = []) => ['default' => $connection, 'options' => $options];
		$cluster = static fn (array $node, array $options = []) =>
			['clusters' => ['default' => [$node]], 'options' => $options + ['cluster' => 'redis']];
		$node = ['host' => '127.0.0.1', 'port' => '%node'];
		$safeNode = ['host' => '127.0.0.1', 'port' => '%tlssafenode'];
		$both = [
			'as installed' => $one(['url' => null, 'username' => null, 'password' => null, 'database' => '0'] + $plain),
			'database and login' => $one(['database' => '3'] + self::LOGIN + $plain, ['prefix' => 'all:']),
			'user without a password' => $one(['username' => 'app', 'password' => ''] + $plain),
			'empty URL' => $one(['url' => '', 'database' => 2] + $plain),
			'URL' => $one(['url' => 'redis://app:p%40ss@127.0.0.1:%server/4', 'host' => 'other', 'database' => 1]),
			'URL alone' => $one('tcp://127.0.0.1:%server?database=5&prefix=url:'),
			'URL overrides the scheme' => $one(['url' => 'redis://127.0.0.1:%server', 'scheme' => 'tls']),
			'prefix of the connection' => $one(['prefix' => 'own:'] + $plain, ['prefix' => 'all:']),
			'empty prefix of the connection' => $one(['prefix' => ''] + $plain, ['prefix' => 'all:']),
			'prefix in its options' => $one(['options' => ['prefix' => 'own:']] + $plain, ['prefix' => 'all:']),
			'prefix 0' => $one($plain, ['prefix' => '0']),
			'options for all' => $one(['database' => 1] + $plain, ['database' => 6] + self::LOGIN),
			'options of the connection' => $one(['options' => ['database' => 7]] + $plain),
			'parameters' => $one($plain, ['parameters' => ['database' => 8, 'prefix' => 'no:'] + self::LOGIN]),
			'parameters by name' => $one($plain, ['parameters' => ['default' => ['database' => 9]]]),
			'login in a context' =>
				$one(['context' => ['auth' => ['app', 'p@ss'], 'stream' => []], 'scheme' => 'tcp'] + $plain),
			'unused TLS options' => $one(['scheme' => 'tcp', 'ssl' => $ca, 'context' => ['stream' => $ca]] + $plain),
			'a driver' => $one(['driver' => 'phpredis'] + $plain),
			'cluster' => $cluster($node, ['prefix' => 'all:']),
			'cluster with a prefix in a node' => $cluster(['prefix' => 'no:'] + $node, ['prefix' => 'all:']),
			'cluster with options' =>
				['clusters' => ['options' => ['prefix' => 'c:', 'cluster' => 'redis'], 'default' => [$node]]],
		];
		$ways = [
			'by scheme' => ['scheme' => 'tls'] + $named,
			'by host' => ['host' => 'tls://localhost'] + $named,
			'by URL' => ['url' => 'rediss://app:p%40ss@localhost:%tlsserver/2'],
			'by scheme beside a driver' => ['driver' => 'redis', 'scheme' => 'tls'] + $named,
		];
		foreach ($ways as $name => $connection) {
			$both["TLS $name"] = $one($connection + ['ssl' => $ca, 'context' => ['stream' => $ca]]);
		}
		$contexts = [
			'unverified' => self::UNVERIFIED + ['cafile' => null],
			'unverified by unset variables' => ['verify_peer' => null, 'verify_peer_name' => null],
			'any name' => $ca + ['verify_peer_name' => false],
			'another name' => $ca + ['peer_name' => 'localhost', 'SNI_enabled' => true, 'disable_compression' => true],
			'self-signed' => ['allow_self_signed' => true, 'verify_peer_name' => false],
			'ciphers' => self::UNVERIFIED + ['ciphers' => 'HIGH'],
			'client certificate' =>
				self::UNVERIFIED + ['local_cert' => '%ca', 'local_pk' => '%key', 'passphrase' => null],
		];
		foreach ($contexts as $name => $ssl) {
			$address = ['scheme' => 'tls', 'host' => '127.0.0.1'] + $named;
			$both["TLS, $name"] = $one(['ssl' => $ssl, 'context' => ['stream' => $ssl]] + $address);
		}
		$sentinel = ['replication' => 'sentinel', 'service' => 'm', 'parameters' => ['database' => 4] + self::LOGIN];
		$only = [
			'phpredis' => [
				'socket' => $one(['host' => '%socket', 'port' => 0, 'database' => 2]),
				'login as a list' => $one(['password' => ['app', 'p@ss']] + $plain),
				'login by keys' => $one(['password' => ['pass' => 'p@ss', 'user' => 'app']] + $plain),
				'TLS by context' => $one(['context' => ['stream' => $ca]] + self::LOGIN + $named),
				'TLS by a context for all' => $one($named, ['context' => ['stream' => self::UNVERIFIED]]),
				'TLS by a scheme for all' => $one($named, ['scheme' => 'tls', 'context' => ['stream' => $ca]]),
				'TLS of one version' =>
					$one(['host' => 'tlsv1.2://localhost', 'context' => ['stream' => $ca]] + $named),
				'cluster with a login' => $cluster($node, ['password' => ['app', 'p@ss']]),
				'cluster with TLS by context' => $cluster($safeNode, ['context' => self::UNVERIFIED]),
				'cluster with TLS for any name' =>
					$cluster($safeNode, ['context' => $ca + ['verify_peer_name' => false]]),
			],
			'predis' => [
				'socket' => $one(['scheme' => 'unix', 'path' => '%socket', 'database' => 2]),
				'no host' => $one(['port' => '%server']),
				'password that is a number' => $one('redis://app:123@127.0.0.1:%server'),
				'TLS by parameters' => $one($named, ['parameters' => ['scheme' => 'tls', 'ssl' => $ca]]),
				'master and replica' => $one(
					['tcp://127.0.0.1:%node', 'tcp://127.0.0.1:%server?role=master&database=3'],
					['replication' => 'predis'],
				),
				'keys spread over one server' => $cluster(['database' => 5] + $plain, ['cluster' => 'predis']),
				'cluster with a login' => $cluster(self::LOGIN + $node, ['parameters' => self::LOGIN]),
				'cluster with TLS by parameters' =>
					$cluster($safeNode, ['parameters' => ['scheme' => 'tls', 'ssl' => self::UNVERIFIED]]),
				'Sentinel' => $one(['tcp://127.0.0.1:%sentinel?timeout=5'], $sentinel + ['prefix' => 's:']),
				'Sentinel among clusters' =>
					['clusters' => ['default' => ['tcp://127.0.0.1:%sentinel?timeout=5'], 'options' => $sentinel]],
			],
		];
		foreach ($only as $client => $forms) {
			foreach ($both + $forms as $name => $redis) {
				yield "$client: $name" => [['client' => $client] + $redis];
			}
		}
	}

	#[DataProvider('forms')]
	public function testTheServerSeesNoDifference(array $redis): void
	{
		$this->useRedis($redis);
		$beforeLaravelConnects = $this->seen('redislock');
		$laravel = $this->seen('stock');
		$this->assertSame([$laravel, $laravel], [$beforeLaravelConnects, $this->seen('redislock')]);
	}

	/** Which contexts mean TLS differs between the versions of Laravel. */
	public function testAContextWithoutAScheme(): void
	{
		foreach ([['ssl' => self::UNVERIFIED], self::UNVERIFIED] as $context) {
			$port = method_exists(PhpRedisConnector::class, 'normalizeContext') ? '%tlsserver' : '%server';
			$this->useRedis(['default' => ['host' => '127.0.0.1', 'port' => $port, 'context' => $context]]);
			$this->assertSame($this->seen('redislock'), $this->seen('stock'));
		}
	}

	/** @return array<string, array{array<string, mixed>}> */
	public static function tlsOnAPlainPort(): array
	{
		$server = ['host' => '127.0.0.1', 'port' => '%server'] + self::LOGIN;
		$sentinel = ['replication' => 'sentinel', 'service' => 'm', 'parameters' => ['scheme' => 'tls'] + self::LOGIN];
		$seeds = [$server, ['scheme' => 'tls'] + $server];
		return [
			'context' => [['default' => ['context' => ['stream' => ['verify_peer_name' => false]]] + $server]],
			'a URL that Laravel overlooks' => [['default' => 'valkeys://app:p%40ss@127.0.0.1:%server']],
			'the query of a URL' => [['default' => 'redis://app:p%40ss@127.0.0.1:%server?scheme=tls']],
			'parameters for phpredis' => [['default' => $server, 'options' => ['parameters' => ['scheme' => 'tls']]]],
			'options for Predis' => [['client' => 'predis', 'default' => $server, 'options' => ['scheme' => 'tls']]],
			'the second node' => [['clusters' => ['default' => $seeds]]],
			'the master behind Sentinel' =>
				[['client' => 'predis', 'default' => ['tcp://127.0.0.1:%sentinel'], 'options' => $sentinel]],
		];
	}

	#[DataProvider('tlsOnAPlainPort')]
	public function testASettingThatAsksForTlsNeverGoesWithout(array $redis): void
	{
		$this->useRedis($redis);
		config(['redislock.connect_timeout' => '100ms', 'redislock.timeout' => '100ms']);
		$this->assertRefused();
	}

	public function testACertificateThatLaravelRefuses(): void
	{
		$server = ['host' => 'tls://127.0.0.1', 'port' => '%tlsserver'];
		foreach ([['verify_peer_name' => false], ['allow_self_signed' => true], ['cafile' => '%ca']] as $stream) {
			$this->useRedis(['default' => ['context' => ['stream' => $stream]] + $server]);
			$this->assertNull(rescue(fn () => Cache::store('stock')->lock('a', 10)->get(), report: false));
			$this->assertRefused();
		}
	}

	public function testTheConnectorOfAPackage(): void
	{
		$this->useRedis(['client' => 'vault', 'default' => ['host' => '127.0.0.1', 'port' => 1]]);
		$found = ['host' => '127.0.0.1', 'port' => self::$places['%server'], 'database' => 6] + self::LOGIN;
		Redis::extend('vault', fn () => new class ($found) extends PhpRedisConnector {
			public function __construct(private array $found)
			{
			}

			public function connect(array $config, array $options)
			{
				return parent::connect($this->found, ['prefix' => 'vault:']);
			}
		});
		$this->assertSame($this->seen('redislock'), $this->seen('stock'));
	}

	private function assertRefused(): void
	{
		try {
			Cache::store('redislock')->lock('a', 10)->get();
			$this->fail('it took the lock');
		} catch (FailureException | InvalidArgumentException) {
			$this->assertSame([], self::$servers['server']->connect()->must('KEYS', "*$this->id*"));
		}
	}

	private function useRedis(array $redis): void
	{
		$redis = json_decode(strtr(json_encode($redis), self::$places), true);
		config(['database.redis' => $redis, 'redislock.connect_timeout' => 20, 'redislock.timeout' => 20]);
		$this->app->forgetInstance('redis');
		Redis::clearResolvedInstances();
		Cache::forgetDriver(['stock', 'redislock']);
	}

	/** @return list<string> who has taken a lock, at which port or socket, and its key */
	private function seen(string $store): array
	{
		$servers = array_map(static fn (RedisServer $server) => $server->connect(), array_slice(self::$servers, 0, 3));
		foreach ($servers as $redis) {
			$redis->must('FLUSHALL');
			// The extension keeps the connections of earlier forms, and replaces one that was closed.
			foreach (self::clientsOf($redis, 'eval') as $client) {
				$redis->command('CLIENT', 'KILL', 'ID', $client['id']);
			}
		}
		$this->assertTrue(Cache::store($store)->lock('a', 100)->get());
		$seen = [];
		foreach ($servers as $name => $redis) {
			$clients = self::clientsOf($redis, $store === 'stock' ? 'set' : 'eval');
			if ($clients !== [] && $redis->info('keyspace') !== []) {
				['laddr' => $port, 'user' => $user, 'db' => $database] = $clients[max(array_keys($clients))];
				if ($name === 'server') {
					$redis->must('SELECT', $database);
				}
				$seen[] = "$port $user $database " . implode(' ', $redis->must('KEYS', '*:a'));
			}
		}
		$this->assertCount(1, $seen);
		$this->assertStringEndsWith("$this->id:a", $seen[0]);
		return $seen;
	}

	/** @return array<int, array<string, string>> by id, the clients whose last command begins so */
	private static function clientsOf(\RespConnection $redis, string $command): array
	{
		$clients = [];
		foreach (preg_grep("/ cmd=$command/", explode("\n", $redis->must('CLIENT', 'LIST'))) as $line) {
			preg_match_all('/(\S+?)=(\S*)/', $line, $fields);
			$client = array_combine($fields[1], $fields[2]);
			$clients[(int) $client['id']] = $client;
		}
		return $clients;
	}
}
