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
