<?php

/*
 * PHP can crash if a signal handler throws just before an argument is passed, or while a string is put together. The
 * polyfill must therefore have deferred the signals at every such place, which unsafe_points.c finds.
 *
 * The argument is the autoloader.
 */
declare(strict_types=1);

use RedisLock\Client;
use RedisLock\RedisLockError;
use RedisLock\RedisLockException;

require __DIR__ . '/../../../tests/php/include/process.inc';
require $argv[1];

/** @return list<string> the places in the polyfill and in Predis at which $work was not safe */
function unsafe_points(Closure $work): array
{
	$places = [];
	pcntl_async_signals(true);
	watch_unsafe_points($work, function () use (&$places): void {
		$frame = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 1)[0];
		if (pcntl_async_signals() && preg_match('~/(polyfill|predis)/src/~', $frame['file']) === 1) {
			$places[] = basename($frame['file']) . ":$frame[line]";
		}
	});
	pcntl_async_signals(false);
	return array_values(array_unique($places));
}

/** Calls each method, whatever the earlier ones have thrown. */
function call_all(object $object, array $calls): void
{
	foreach ($calls as $call) {
		try {
			$object->{$call[0]}(...array_slice($call, 1));
		} catch (RedisLockException | RedisLockError) {
			continue;
		}
	}
}

function use_everything(string $dsn, Closure $disturb): void
{
	$client = new Client($dsn, 'test:', timeout: 30.0, retryFor: 0.0);
	$lock = $client->lock('job', 600.0, label: 'label');
	$semaphore = $client->semaphore('permits', 2, 0.01, renewFor: 600.0);
	$set = $client->locks(['first', 'second'], 600.0);
	foreach ([$lock, $semaphore, $set] as $each) {
		$work = function () use ($each, $disturb): void {
			$disturb();
			// Redis is only asked after a third of the TTL.
			usleep(5_000);
			call_all($each, [['checkpoint'], ['assertHeld'], ['isHeld'], ['remaining'], ['renew'], ['renew', 600.0]]);
		};
		call_all($each, [['acquire', 0.01], ['acquire'], ['guard', $work], ['release'], ['guard', $work]]);
		call_all($each, [['synchronized', $work, 0.0, 1.0, 0.001], ['synchronized', $work, 0.1], ['assertHeld']]);
		call_all($each, [['synchronized', fn () => throw new RedisLockError()]]);
	}
	foreach ([$client->lock('short', 0.05), $client->locks(['short', 'shorter'], 0.05)] as $each) {
		$outlast = fn () => usleep(50_000);
		call_all($each, [['synchronized', $outlast], ['acquire'], ['guard', $outlast], ['guard', $outlast]]);
	}
	call_all($lock, [['acquireRead'], ['upgrade'], ['downgrade'], ['release'], ['synchronizedRead', $disturb]]);
	call_all($lock, [['acquire', 0.0, 'token'], ['token'], ['__debugInfo'], ['detach'], ['attach', 'token']]);
	call_all($client, [['inspect', 'job', true], ['renew', 'job', 'token', 600.0], ['release', 'job', 'token']]);
	call_all($semaphore, [['acquire']]);
	call_all($client, [['inspect', 'permits', true], ['forceRelease', 'permits']]);
}

$found = unsafe_points(fn () => new RedisLock\Polyfill\Dsn('redis://localhost'));
check($found !== [], 'it finds such places in code that does not defer signals');

$server = RedisServer::start();
$redis = $server->connect();
$dsn = $server->dsn();
same([], unsafe_points(fn () => use_everything($dsn, fn () => null)), 'with free locks');
same([], unsafe_points(fn () => use_everything($dsn, fn () => $redis->must('FLUSHALL'))), 'with locks that get lost');
$redis->must('MSET', 'test:job', 'another', 'test:permits', 'another', 'test:second', 'another');
same([], unsafe_points(fn () => use_everything($dsn, fn () => null)), 'with locks that others hold');
$redis->must('FLUSHALL');
$refuse = fn () => $redis->must('ACL', 'SETUSER', 'default', '-evalsha');
same([], unsafe_points(fn () => use_everything($dsn, $refuse)), 'with a server that begins to refuse them');
same([], unsafe_points(fn () => use_everything("unix://$server->dir/nothing", fn () => null)), 'without a server');
done();
exit(Checks::$failed > 0 ? 1 : 0);
