<?php

// SkeletonTest runs this in the application of docs/symfony.md, after it has added PayOrderHandler.php and its classes.

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\QuickStart;

use App\Kernel;
use App\Message\PayOrder;
use Doctrine\DBAL\Connection;
use Psr\Container\ContainerInterface;
use RedisLock\Client;
use RedisLock\Tests\Docs\PaymentTrials;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\Console\Output\NullOutput;
use Symfony\Component\Dotenv\Dotenv;

require 'vendor/autoload.php';
require __DIR__ . '/../../../../tests/php/include/check.inc';
require __DIR__ . '/../../../../tests/system/docs/PaymentProvider.php';
require __DIR__ . '/../../../../tests/system/docs/PaymentTrials.php';

(new Dotenv())->bootEnv('.env');

(new class extends PaymentTrials {
	private readonly Kernel $kernel;
	private readonly ContainerInterface $services;
	private readonly Connection $db;

	public function __construct()
	{
		$this->kernel = new Kernel('dev', false);
		$this->kernel->boot();
		$this->services = $this->kernel->getContainer()->get('test.service_container');
		$this->db = $this->services->get('doctrine.dbal.default_connection');
	}

	public function run(): void
	{
		$this->db->executeStatement('CREATE TABLE product (id INT PRIMARY KEY, stock INT)');
		$this->db->executeStatement('CREATE TABLE orders (id INT, product INT, customer INT, cents INT, status TEXT)');
		parent::run();
		$this->db->executeStatement('DROP TABLE product, orders; DELETE FROM messenger_messages');
	}

	protected function create(int $order, int $customer, int $stock): void
	{
		$this->db->executeStatement('DELETE FROM messenger_messages');
		$this->db->insert('product', ['id' => $order, 'stock' => $stock]);
		$this->db->executeStatement("INSERT INTO orders VALUES (?, ?, ?, 500, 'new')", [$order, $order, $customer]);
	}

	protected function dispatch(int $order): void
	{
		$this->services->get('messenger.default_bus')->dispatch(new PayOrder($order));
	}

	protected function redeliver(): void
	{
		$this->db->executeStatement("UPDATE messenger_messages SET delivered_at = NULL, available_at = '2000-01-01'");
	}

	protected function breakLock(int $order): void
	{
		$this->services->get(Client::class)->forceRelease("order:$order");
	}

	/** The application's QueryLog reports the steps. */
	protected function work(): void
	{
		$command = new StringInput('messenger:consume async --limit=1 --time-limit=60');
		(new Application($this->kernel))->doRun($command, new NullOutput());
	}

	protected function disconnect(): void
	{
		$this->db->close();
	}

	protected function state(int $order): array
	{
		$count = 'SELECT COUNT(*) FROM messenger_messages WHERE queue_name = ?';
		return [
			'status' => $this->db->fetchOne('SELECT status FROM orders WHERE id = ?', [$order]),
			'stock' => $this->db->fetchOne('SELECT stock FROM product WHERE id = ?', [$order]),
			'shipped' => $this->db->fetchOne($count, ['shipping']) > 0,
			'queued' => $this->db->fetchOne($count, ['default']),
		];
	}
})->run();

echo 'all checked';
