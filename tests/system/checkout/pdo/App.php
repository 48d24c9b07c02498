<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use Checkout;
use Closure;
use PDO;
use RedisLock\Pdo\Fenced;
use RemotePayments;

final class App extends Application
{
	public static float $ttl;

	private readonly PDO $db;

	public function __construct(array $settings)
	{
		self::$ttl = $settings['ttl'];
		ini_set('redislock.servers', $settings['redis']);
		$database = $settings['database'];
		$place = $database['driver'] === 'pgsql' ? "host=$database[host]" : "unix_socket=$database[unix_socket]";
		$this->db = new PDO("$database[driver]:$place;dbname=$database[database]", $database['username']);
		$this->checkout = new Checkout($this->db, new RemotePayments());
	}

	protected function rollBackAfter(Closure $work): mixed
	{
		$this->db->beginTransaction();
		try {
			return $work();
		} finally {
			$this->db->rollBack();
		}
	}

	protected function locked(string $name, Closure $work, ?array $id = null): void
	{
		$fenced = Fenced::on($this->db, ttl: self::$ttl);
		$fenced->run($name, fn () => $id === null ? $work() : $fenced->once($id, $work));
	}

	protected function value(string $sql): mixed
	{
		return $this->db->query($sql)->fetchAll(PDO::FETCH_COLUMN)[0];
	}

	public function execute(string $sql): int
	{
		return $this->db->exec($sql);
	}
}
