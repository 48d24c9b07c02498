<?php
// One request, with the id as its argument. It says what it does, and its callback waits for a line on STDIN.
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Webhook;

use Doctrine\DBAL\Exception\RetryableException;
use RedisLock\Symfony\Once;

require getenv('AUTOLOAD');

$app = new Kernel('web', false);
$entities = $app->service('doctrine')->getManager();
$callback = static function () use ($entities): void {
	$entities->getConnection()->executeStatement('UPDATE wallets SET cents = cents - 250 WHERE id = 1');
	echo "written\n";
	if (fgets(STDIN) === "exit\n") {
		$entities->find(Entity\Wallet::class, 1)->cents--;
		register_shutdown_function(static function () use ($entities): void {
			$entities->persist(new Entity\Receipt($entities->find(Entity\Wallet::class, 1)->cents));
			$entities->flush();
		});
		exit(0);
	}
};
$action = static function (Once $once) use ($argv, $callback, $entities): bool {
	// With a loaded entity, a failure closes the entity manager.
	$entities->find(Entity\Wallet::class, 2);
	return $once->run($argv[1], $callback);
};
echo extension_loaded('redislock') ? 'with the extension' : time(), "\n";
for ($outcome = null; $outcome === null;) {
	try {
		$outcome = $app->request($action);
	} catch (RetryableException) {
		// MySQL lets all but one of the waiters fail when the first caller rolls back.
	}
}
echo $outcome ? "ran\n" : "skipped\n";
