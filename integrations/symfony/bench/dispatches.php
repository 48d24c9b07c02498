<?php

/** Run it with bench/run. The three variants take turns, so that a busy machine slows them alike. */

declare(strict_types=1);

use Doctrine\Bundle\DoctrineBundle\Mapping\MappingDriver;
use Doctrine\ORM\Mapping\Driver\AttributeDriver;
use Doctrine\ORM\Tools\SchemaTool;
use Doctrine\Persistence\Mapping\Driver\MappingDriverChain;
use RedisLock\Symfony\Bench\Account;
use RedisLock\Symfony\Messenger\SkipEntityReloadStamp;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shop;

require $argv[1];
require __DIR__ . '/Account.php';

$count = 1000;
$variants = [
	'unfenced' => [Shop::stamp('a', false)],
	'fenced' => [Shop::stamp()],
	'skipped' => [Shop::stamp(), new SkipEntityReloadStamp()],
];
$clocks = static function (): array {
	$usage = (array) getrusage();
	$micros = $usage['ru_utime.tv_usec'] + $usage['ru_stime.tv_usec'];
	$seconds = $usage['ru_utime.tv_sec'] + $usage['ru_stime.tv_sec'];
	return ['elapsed' => hrtime(true) / 1e9, 'PHP' => $seconds + $micros / 1e6];
};

echo "| database | columns | time | without fenceWrites | with it | with SkipEntityReloadStamp |\n";
echo "|---|---|---|---|---|---|\n";
foreach (array_slice($argv, 2) as $driver) {
	$shop = new Shop($driver, ['redislock' => ['fence_connections' => ['default']]]);
	$entities = $shop->entities;
	/** @var MappingDriver $bundles */
	$bundles = $entities->getConfiguration()->getMetadataDriverImpl();
	/** @var MappingDriverChain $mappings */
	$mappings = $bundles->getDriver();
	$mappings->addDriver(new AttributeDriver([]), 'RedisLock\Symfony\Bench');
	$schema = (new SchemaTool($entities))->getCreateSchemaSql([$entities->getClassMetadata(Account::class)]);
	array_map($shop->other->exec(...), (array) preg_grep('/accounts/', $schema));
	$shop->other->exec('INSERT INTO counters (id, n) VALUES (' . implode(', 0), (', range(3, $count)) . ', 0)');
	foreach (range(1, $count) as $id) {
		$entities->persist(new Account($id));
	}
	$entities->flush();
	foreach ([2 => Counter::class, 8 => Account::class] as $columns => $class) {
		$entities->clear();
		$spent = [];
		foreach ($entities->getRepository($class)->findAll() as $entity) {
			$work = new Work(static function () use ($entity, $entities): void {
				$entity->n++;
				$entities->flush();
			});
			foreach ($variants as $name => $stamps) {
				$before = $clocks();
				$shop->dispatch($work, ...$stamps);
				foreach ($clocks() as $clock => $now) {
					$spent[$clock][$name] = ($spent[$clock][$name] ?? 0.0) + $now - $before[$clock];
				}
			}
		}
		foreach ($spent as $clock => $times) {
			$base = $times['unfenced'] ?? NAN;
			$ratios = array_map(static fn (float $time): float => $time / $base, array_slice(array_values($times), 1));
			$format = "| %s | %d | %s | %.1f s | %.2f × | %.2f × |\n";
			printf($format, $driver, $columns, $clock, $base, ...$ratios);
		}
	}
	$shop->stop();
}
