<?php

declare(strict_types=1);

// For bench/lists: Symfony's message and run(), and plain PHP, whose nested locks are those of symfony/lock too.

namespace RedisLock\Symfony\Bench\Lists;

use Closure;
use PDO;
use RedisLock\Client;
use RedisLock\Pdo\Fenced as PdoFenced;
use RedisLock\Symfony\Fenced;
use RuntimeException;
use Symfony\Component\Messenger\MessageBusInterface;

use function RedisLock\Bench\Lists\is_ours;
use function RedisLock\Bench\Lists\names;
use function RedisLock\Bench\Lists\serve;

$loader = require getenv('TEST_SYMFONY_VENDOR') . '/autoload.php';
$loader->addPsr4(__NAMESPACE__ . '\\', __DIR__ . '/Lists');
require dirname(__DIR__, 3) . '/bench/list_app/serve.php';

/** @param array<int> $ids */
function credit(PDO $pdo, array $ids, string $clause = ''): void
{
	$rows = 'id IN (' . implode(', ', array_fill(0, count($ids), '?')) . ')';
	$read = $pdo->prepare("SELECT id, cents FROM wallets WHERE $rows ORDER BY id$clause");
	$read->execute($ids);
	$read->fetchAll();
	$pdo->prepare("UPDATE wallets SET cents = cents + 1 WHERE $rows")->execute($ids);
}

/** @param array<int> $ids */
function credit_in_transaction(PDO $pdo, string $column, array $ids): void
{
	$pdo->beginTransaction();
	credit($pdo, $ids, $column === 'rows' ? ' FOR UPDATE' : '');
	$pdo->commit();
}

$kernel = new Kernel((string) getenv('BENCH_SIDE'), false);
$kernel->boot();
/** @var MessageBusInterface $bus */
$bus = $kernel->getContainer()->get('bus');
/** @var CreditHandler $handler */
$handler = $kernel->getContainer()->get(CreditHandler::class);
/** @var Fenced|null $fenced */
$fenced = is_ours() ? $kernel->getContainer()->get('fenced') : null;
$pdo = new PDO((string) getenv('BENCH_DSN'));
$client = new Client('redis://127.0.0.1:' . getenv('TEST_LOCK_PORT'));
$pdoFenced = is_ours() ? new PdoFenced($pdo, $client) : null;
$plain = static fn (string $column, array $ids): Closure => static fn () =>
	$handler->nest(new Credit($column, $ids), static fn () => credit_in_transaction($pdo, $column, $ids));

serve([
	'a Symfony message' => static fn (string $column, array $ids): Closure =>
		static fn () => $bus->dispatch(new Credit($column, $ids)),
	"Symfony's `run()`" => static fn (string $column, array $ids): Closure => $fenced === null
		? static fn () => $handler(new Credit($column, $ids))
		: static fn () => $fenced->run(names($ids), static fn () => $handler(new Credit($column, $ids))),
	'`redislock/pdo`' => static fn (string $column, array $ids): Closure => $pdoFenced === null
		? $plain($column, $ids)
		: static fn () => $pdoFenced->run(names($ids), static fn () => credit($pdo, $ids)),
	'`LockSet`, not fenced' => static fn (string $column, array $ids): Closure => !is_ours()
		? $plain($column, $ids)
		: static function () use ($client, $pdo, $column, $ids): void {
			$set = $client->locks(names($ids));
			if ($set->acquire() === null) {
				throw new RuntimeException('A wallet is busy');
			}
			credit_in_transaction($pdo, $column, $ids);
			$set->release();
		},
]);
