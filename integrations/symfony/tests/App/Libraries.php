<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\App;

use Doctrine\DBAL\Connection;
use Psr\Cache\CacheItemPoolInterface;
use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\DependencyInjection\Attribute\Autowire;
use Symfony\Component\Mailer\MailerInterface;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Mime\Email;
use Symfony\Contracts\Cache\TagAwareCacheInterface;
use Symfony\Contracts\HttpClient\HttpClientInterface;

/** Each method uses one library, and fails if it gets a reply that was meant for another call. */
final class Libraries
{
	private $socket;
	private $statement;

	public function __construct(
		public Connection $db,
		private CacheItemPoolInterface $pool,
		private TagAwareCacheInterface $tagged,
		#[Autowire(service: 'cache.app')] public RedisAdapter $injectedByClass,
		#[Autowire(service: 'peer')] private HttpClientInterface $http,
		private MailerInterface $mailer,
		private MessageBusInterface $bus,
	) {
	}

	public function query(): void
	{
		self::expect($number = mt_rand(), $this->db->fetchOne("SELECT $number"));
	}

	public function prepared(): void
	{
		($this->statement ??= $this->db->prepare('SELECT 1'))->executeQuery();
	}

	public function transaction(): void
	{
		$this->db->transactional(fn ($db) => $db->transactional($this->write(...)));
	}

	public function transactionWithoutRollback(): void
	{
		$this->db->beginTransaction();
		$this->write();
		$this->db->commit();
	}

	public function cache(): void
	{
		$this->pool->save($this->pool->getItem('key')->set($value = mt_rand()));
		self::expect($value, $this->pool->getItem('key')->get());
	}

	public function taggedCache(): void
	{
		self::expect('value', $this->tagged->get('tagged', fn () => 'value'));
	}

	public function http(): void
	{
		self::expect($path = '/' . mt_rand(), $this->http->request('GET', $path)->getContent());
	}

	public function mail(): void
	{
		$this->mailer->send((new Email())->from('a@example.com')->to('b@example.com')->text('text'));
	}

	public function dispatch(): void
	{
		$this->bus->dispatch(new Message\LibraryJob('', []), [new TransportNamesStamp([])]);
	}

	public function fence($lock): void
	{
		self::expect(true, $lock->fence > 0);
	}

	public function pause(): void
	{
		usleep(100_000);
	}

	/** A protocol without any hook. */
	public function socket(): void
	{
		$this->socket ??= stream_socket_client(str_replace('redis:', 'unix:', getenv('CACHE_DSN')));
		fwrite($this->socket, 'ECHO ' . ($word = mt_rand() . "\r\n"));
		fgets($this->socket);
		self::expect($word, fgets($this->socket));
	}

	private static function expect($expected, $reply): void
	{
		if ($reply !== $expected) {
			throw new \UnexpectedValueException('wrong reply: ' . var_export($reply, true));
		}
	}

	private function write(): void
	{
		$this->db->executeStatement('UPDATE record SET pid = pid WHERE id = 1');
	}
}
