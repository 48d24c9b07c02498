<?php

/*
 * Dispatches a delayed follow-up inside once(), on a Messenger that adds the delay to its lock's TTL. Prints the
 * seconds for which the mark lasts just before that lock is taken, and then those of the mark and the lock.
 */

declare(strict_types=1);

use RedisLock\Client;
use RedisLock\Symfony\Tests\Fence\App\Kernel;
use RedisLock\Symfony\Tests\Fence\App\Work;
use Symfony\Component\Messenger\Middleware\DeduplicateMiddleware;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

$loader = require getenv('AUTOLOAD');
$source = file_get_contents($loader->findFile(DeduplicateMiddleware::class));
if (!str_contains($source, 'DelayStamp')) {
	$delay = '$envelope->last(\\' . DelayStamp::class . '::class)?->getDelay() / 1000';
	$source = str_replace('getTtl(), false)', "getTtl() + $delay, false)", $source);
}
$source = preg_replace('/if \(!\$lock->acquire\(\)\)/', 'if (!$GLOBALS["acquire"]($lock))', $source);
eval("?>$source");

$kernel = new Kernel();
$kernel->boot();
$services = $kernel->getContainer()->get('test.service_container');
$mark = 'redislock-once-' . hash('sha256', serialize(['default', 'id', 'async']));
$secondsOf = static fn (string $name): ?float => $services->get(Client::class)->inspect($name)['remaining'];
$seconds = [];
// The last call is for the real lock. Earlier ones come from DeduplicationTtl.
$acquire = static function (object $lock) use (&$seconds, $secondsOf, $mark): bool {
	$seconds['before'] = $secondsOf($mark);
	return $lock->acquire();
};
$stamps = [new TransportNamesStamp('async'), new DeduplicateStamp('async', 60.0)];
$delay = new DelayStamp(3_600_000);
$services->get('outer')->around = static fn ($envelope, $next) => $next($envelope->with($delay));
$stamps = $argv[1] === 'sender' ? [...$stamps, $delay] : $stamps;
$services->get('once')->run('id', static function () use ($services, $stamps, &$seconds, $secondsOf, $mark): void {
	$services->get('bus')->dispatch(new Work(), $stamps);
	$seconds['lock'] = $secondsOf('async');
	$seconds['after'] = $secondsOf($mark);
});
echo json_encode($seconds);
