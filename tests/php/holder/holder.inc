<?php
/* What the minimum hold time and holder details do on any LockProvider. No lease expires during these checks. */
declare(strict_types=1);

require_once __DIR__ . '/../include/process.inc';

const KINDS = ['exclusive', 'set', 'shared', 'permits'];

function make(RedisLock\LockProvider $client, string $kind, string $name, ...$options): object
{
	$options += ['ttl' => 60.0];
	return match ($kind) {
		'set' => $client->locks(["$name+2", $name, "$name+1"], ...$options),
		'permits' => $client->semaphore($name, 3, ...$options, weight: 2),
		default => $client->lock($name, ...$options),
	};
}

function take(RedisLock\LockProvider $client, string $kind, string $name, ...$options): object
{
	$lock = make($client, $kind, $name, ...$options);
	check(($kind === 'shared' ? $lock->acquireRead(20.0) : $lock->acquire(20.0)) !== null, "$name: acquired");
	return $lock;
}

/** The first holder of any kind of lock. */
function holder(RedisLock\LockProvider $client, string $name): array
{
	$seen = $client->inspect($name, details: true);
	return $seen['holders'][0] ?? $seen;
}

function label(RedisLock\LockProvider $client, string $name): ?string
{
	return holder($client, $name)['details']['label'] ?? null;
}

function check_min_hold(RedisLock\LockProvider $client, string $kind, string $name): void
{
	$lock = take($client, $kind, $name, renewFor: 600.0, label: 'job');
	$token = holder($client, $name)['token'];
	throws(ValueError::class, fn () => $lock->release(minHold: -1.0), "$name: negative", 'minHold');
	same([true, false], [$lock->release(minHold: 300.0), $lock->isHeld()], "$name: the ownership ends");
	same([false, false], [$lock->renew(), $lock->release()], "$name: for good");
	same([false, false], [$client->renew($name, $token, 60.0), $client->release($name, $token)], "$name: dead token");
	same(null, $lock->acquire(), "$name: it keeps its own object out");
	unset($lock);
	foreach ($kind === 'set' ? ["$name+1", "$name+2", $name] : [$name] as $each) {
		$seen = holder($client, $each);
		same([true, 'job'], [$seen['minHold'], label($client, $each)], "$each: who has finished");
		between(100, 300.01, $seen['remaining'], "$each: longer than the lease");
		same(['shared' => 1, 'permits' => 2][$kind] ?? null, $seen['permits'] ?? null, "$each: permits");
		same(true, $client->forceRelease($each), "$each: an operator ends it");
	}

	$run = make($client, $kind, $name)->{$kind === 'shared' ? 'synchronizedRead' : 'synchronized'}(...);
	throws(ValueError::class, fn () => $run(fn () => check(false, 'ran'), minHold: NAN), "$name: refused first");
	throws(DomainException::class, fn () => $run(fn () => throw new DomainException(), 20.0, minHold: 300.0), $name);
	same('done', $run(fn () => 'done', 20.0, minHold: 300.0), "$name: a failed run has freed the lock");
	same(true, holder($client, $name)['minHold'], "$name: a successful one keeps it");
	array_map($client->forceRelease(...), [$name, "$name+1", "$name+2"]);
	$run(fn () => null, 20.0);
	same(false, $client->inspect($name)['held'], "$name: the next ownership has no hold");

	$lost = take($client, $kind, "$name:lost");
	$client->forceRelease("$name:lost");
	same([false, false], [$lost->release(minHold: 300.0), $client->inspect("$name:lost")['held']], "$name: lost");
}

function check_details(RedisLock\LockProvider $client, string $kind, string $name): void
{
	$lock = take($client, $kind, $name, label: 'Import #7');
	$details = holder($client, $kind === 'set' ? "$name+2" : $name)['details'];
	between(time() - 3600, time() + 1, $since = $details['since'], "$name: since");
	same(['host' => gethostname(), 'pid' => getmypid(), 'since' => $since, 'label' => 'Import #7'], $details, $name);
	same(0, preg_match('/details|minHold/', json_encode($client->inspect($name))), "$name: only on request");
	same([true, 'Import #7'], [$lock->renew(), label($client, $name)], "$name: renewed");
	if ($kind === 'shared') {
		same([true, $details], [$lock->upgrade() > 0, holder($client, $name)['details']], "$name: upgraded");
		same([true, $details], [$lock->downgrade() > 0, holder($client, $name)['details']], "$name: downgraded");
		$others = [take($client, $kind, $name, label: 'second'), take($client, $kind, $name)];
		$seen = array_column($client->inspect($name, true)['holders'], 'details', 'token');
		$labels = array_map(fn ($each) => $seen[$each->token()]['label'] ?? null, [$lock, ...$others]);
		same(['Import #7', 'second', null], $labels, "$name: each reader has its own");
		array_map(fn ($each) => $each->release(), $others);
	}
	foreach ($kind === 'set' ? [] : ['next', null] as $label) {
		$token = $lock->detach();
		$lock = make($client, $kind, $name, label: $label);
		same([true, $label], [$lock->attach($token) > 0, label($client, $name)], "$name: attached");
	}
	same([true, null], [$lock->release(), label($client, $name)], "$name: released");
	foreach ([[0.0, null, null], [600.0, null, ''], [600.0, false, null], [0.0, '', '']] as [$renewFor, $label, $is]) {
		$lock = take($client, $kind, $name, renewFor: $renewFor, label: $label);
		same([$is, true], [label($client, $name), $lock->release()], "$name: renewFor $renewFor, " . show($label));
	}
}

function check_provider(RedisLock\LockProvider $client, array $kinds = KINDS): void
{
	foreach ($kinds as $kind) {
		foreach ([$kind, "$kind:{tag%1}"] as $name) {
			check_details($client, $kind, $name);
			check_min_hold($client, $kind, $name);
		}
	}
	$stale = $client->lock('chosen', 60.0, label: 'stale');
	$stale->acquire(token: 'mine');
	$client->forceRelease('chosen');
	$later = $client->lock('chosen', 60.0);
	$later->acquire(token: 'mine');
	same(null, label($client, 'chosen'), 'a later holder with the same token');
	same([false, true], [$stale->release(minHold: 300.0), $later->release(minHold: 300.0)], 'only that one can hold');

	$labels = [
		"\e[2J\n\0\x7f\"é" => '?[2J???"é',
		"\u{9b}\u{202e}\xff\xe2\x80a\xed\xa0\x80" => '????????a???',
		str_repeat('€', 100_000) => str_repeat('€', 66),
	];
	foreach ($labels as $given => $shown) {
		$lock = take($client, 'exclusive', 'text', label: $given);
		same([$shown, true], [label($client, 'text'), $lock->release()], 'a label is short, plain text');
	}
}
