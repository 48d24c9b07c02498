<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Config\Dsn;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Cache\Adapter\RedisAdapter;

/** Spellings that Symfony's own connection accepts. */
final class SymfonyDsnTest extends TestCase
{
	public function testBothReachTheSameDatabaseWithTheSameLogin(): void
	{
		$redis = new Redis();
		try {
			$passwords = ['a/b+c=', 'a,b', '50%x', 'a?b=c&d', 'a#b', 'a b', 'a:b;', ',a', '/a', '100%'];
			$redis->command('ACL', 'SETUSER', 'app', 'on', '~*', '+@all', ...array_map(fn ($p) => ">$p", $passwords));
			$socket = substr($redis->symfonyDsn(), strlen('redis://'));
			$forms = array_map(fn ($password) => "redis://app:$password@$socket/2", $passwords);
			$options = [
				'timeout=0', 'timeout=.5', 'timeout=86400', 'timeout=', 'read_timeout=-1',
				'lazy&persistent=0', 'cluster_command_timeout=2', 'cluster_relay_context[use-cache]=0',
				'timeout=5&timeout=6', 'dbindex=2#locks',
			];
			foreach ($options as $option) {
				$forms[] = "redis://app:a,b@$socket/2?$option";
			}
			$forms[] = "redis:app:a,b@?host[$socket:]&dbindex=2";
			$forms[] = "redis://$socket/2?auth[]=app&auth[]=a,b";
			foreach ($forms as $number => $dsn) {
				$lock = ClientFactory::create($dsn, '')->lock("lock-$number", 300.0);
				$lock->acquire();
				// Symfony would prefer phpredis, which refuses read_timeout=-1.
				$connection = RedisAdapter::createConnection($dsn, ['class' => \Predis\Client::class]);
				$this->assertSame($lock->token(), $connection->get("lock-$number"), $dsn);
				$this->assertSame(Dsn::parse($dsn)->servers, Dsn::parse('redislock' . substr($dsn, 5))->servers);
			}
			preg_match_all('/ user=(\w+)/', $redis->command('CLIENT', 'LIST'), $users);
			$this->assertSame(1, array_count_values($users[1])['default'], 'only redis-cli has not logged in');
		} finally {
			$redis->kill();
		}
	}

	#[TestWith(['redis://a/b@h', 'redis://:a%2Fb@h'])]
	#[TestWith(['redis://a?b@h:1/2', 'redis://:a%3Fb@h:1/2'])]
	#[TestWith(['redis://h?dbindex=&timeout=500ms', 'redis://h?timeout=0.5'])]
	#[TestWith(['redis://h?ssl[verify_peer]=off', 'rediss://h?verify_peer=0'])]
	#[TestWith(['redis://h?ssl[verify_peer]=of', 'rediss://h?verify_peer=of'])]
	#[TestWith(['redis://h?ssl[allow_self_signed]=on', 'rediss://h?allow_self_signed=1'])]
	#[TestWith(['redis://h?ssl[verify_peer_name]=off', 'rediss://h?verify_peer_name=0'])]
	#[TestWith(['redis://h?ssl[verify_peer_name]=', 'rediss://h?verify_peer_name='])]
	#[TestWith(['rediss://h?ssl[local_cert]=c&ssl[SNI_enabled]=1', 'rediss://h?cert=c&key=c'])]
	#[TestWith(['redis://a,redis://:x,y@b, redis://c,', 'redis://a redis://:x%2Cy@b redis://c'])]
	#[TestWith(['redis://a?db=1,redis:p@?host[b],"redis://c"', 'redis://a?db=1 redis://:p@b redis://c'])]
	public function testWhatTheExtensionGets(string $dsn, string $servers): void
	{
		$this->assertSame($servers, implode(' ', Dsn::parse($dsn)->servers));
	}
}
