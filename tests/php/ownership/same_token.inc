<?php
/* Workers that all use one owner token. The extension, the polyfill and the fake must agree on who may renew. */
declare(strict_types=1);

require_once __DIR__ . '/../include/check.inc';

function check_who_renews(RedisLock\LockProvider $client): void
{
	$object = fn (string $name) => $client->lock($name, 60.0, autoRelease: false);
	$acquired = function (string $name) use ($object): RedisLock\Mutex {
		$lock = $object($name);
		$lock->acquire(token: 'web') ?? throw new RuntimeException("$name is held");
		return $lock;
	};
	$attached = function (string $name) use ($object): RedisLock\Mutex {
		$lock = $object($name);
		$lock->attach('web') ?? throw new RuntimeException("$name is not held");
		return $lock;
	};

	$stale = $acquired('plain');
	$client->forceRelease('plain');
	$current = $acquired('plain');
	same([false, false], [$stale->renew(600.0), $stale->isHeld()], 'a worker does not renew the lock of its successor');
	check($client->inspect('plain')['remaining'] <= 60.0, 'and leaves its lease alone');
	same([true, true], [$current->renew(), $current->release()], 'the successor renews and releases');

	$earlier = [$acquired('attached'), $attached('attached'), $attached('attached')];
	$renew = fn (array $locks) => array_map(fn (RedisLock\Mutex $lock) => $lock->renew(), $locks);
	same([true, true, true], $renew($earlier), 'attach() ends no renewals of the holders before it');
	$client->forceRelease('attached');
	$later = [$acquired('attached')];
	same(false, $earlier[2]->renew(), 'the next acquisition ends those of a holder that has attached');
	$later[] = $attached('attached');
	same([false, false], $renew([$earlier[0], $earlier[1]]), 'an attach() to that one does not bring them back');
	same([true, true], $renew($later), 'its own holders renew');

	$turned = $acquired('turned');
	same([true, true], [$turned->downgrade() > 0, $turned->renew()], 'a lock is renewed after downgrade()');
	same([true, true], [$turned->upgrade() > 0, $turned->renew()], 'and with the new fence of upgrade()');
	$client->forceRelease('turned');
	$acquired('turned');
	same(false, $turned->renew(), 'until a successor has it');
}

/** Whatever a reader sends after it has lost its lock, a successor with the same owner token keeps its own. */
function check_stale_readers(RedisLock\LockProvider $client): void
{
	$calls = [
		'release' => fn ($lock) => $lock->release(),
		'minimum hold' => fn ($lock) => $lock->release(minHold: 900.0),
		'renew' => fn ($lock) => $lock->renew(900.0),
		'upgrade' => fn ($lock) => $lock->upgrade() !== null,
		'destructor' => fn () => false,
	];
	foreach ([false, 'details'] as $label) {
		foreach ([[], ['downgrade'], ['downgrade', 'upgrade']] as $turns) {
			foreach ($calls as $call => $send) {
				$name = "$call $label, successor " . count($turns);
				$stale = $client->lock($name, 600.0, label: $label);
				$stale->acquire(token: 'web');
				$stale->downgrade() ?? throw new RuntimeException("$name: no downgrade");
				$client->forceRelease($name);
				$next = $client->lock($name, 60.0, label: $label);
				$next->acquire(token: 'web');
				foreach ($turns as $turn) {
					$next->$turn() ?? throw new RuntimeException("$name: no $turn");
				}
				$worked = $send($stale);
				unset($stale);
				$seen = [$worked, $client->lock($name)->acquire(), $client->inspect($name)['remaining'] <= 60.0];
				same([false, null, true], $seen, "$name: changes nothing");
				$own = [$next->renew(), $next->release(minHold: $call === 'minimum hold' ? 60.0 : 0.0)];
				same([true, true], $own, "$name: the successor renews and releases");
			}
		}
	}

	[$stale, $next] = [$client->lock('writer', 60.0), $client->lock('writer', 60.0)];
	$stale->acquire(token: 'web');
	$client->forceRelease('writer');
	$next->acquire(token: 'web');
	$next->downgrade();
	same([null, true], [$stale->downgrade(), $next->release()], 'a stale writer does not join its successor');
}
