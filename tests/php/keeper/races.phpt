--TEST--
Losses around the end of a callback, and everything that an owner does during renewals: TEST_ROUNDS of each
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php
require __DIR__ . '/kept.inc';

$rounds = (int) (getenv('TEST_ROUNDS') ?: 200);
$client = client();

// A callback ends around the moment at which it would be told. Nothing comes behind it, and no other lock is blamed.
$outer = $client->lock('outer', 60.0, renewFor: 3600.0);
$seen = ['inside' => 0, 'at the end' => 0, 'behind it' => 0, 'twice' => 0, 'another lock' => 0];
$lost = function (RedisLock $lock) {
	take_away('job');
	if (random_int(0, 1)) {
		work(random_int(0, 7000) / 1e6);
	} else {
		while ($lock->isHeld());
		work(random_int(0, 50) / 1e6);
	}
};
$race = function () use ($client, $lost, &$seen) {
	$lock = $client->lock('job', 0.02, renewFor: 3600.0);
	try {
		try {
			$lock->synchronized(fn () => $lost($lock), grace: 0.0);
			$seen['behind it']++;
		} catch (RedisLock\LostException $thrown) {
			$seen[str_contains($thrown->getMessage(), 'before the callback returned') ? 'at the end' : 'inside']++;
		}
		random_int(0, 9) === 0 && work(0.02);
	} catch (RedisLock\LostException) {
		$seen['twice']++;
	}
};
for ($i = 0; $i < $rounds; $i++) {
	try {
		$outer->synchronized($race, grace: 0.0);
	} catch (RedisLock\LostException) {
		$seen['another lock']++;
	}
}
check($seen['inside'] + $seen['at the end'] === $rounds, 'each loss is told once', seen: $seen);
same([0, 0, 0], [$seen['behind it'], $seen['twice'], $seen['another lock']], 'and nowhere else');
check($seen['inside'] > 0 && $seen['at the end'] > 0, 'both sides of the end were met', seen: $seen);

// Many locks at once, renewed every 0.6 s, while their owners do something else with each of them.
$wrong = [];
$check = function (bool $holds, string $what) use (&$wrong) {
	$holds || $wrong[$what] = ($wrong[$what] ?? 0) + 1;
};
$key = fn (RedisLock $lock): mixed => redis()->must('GET', lock_key($lock->name));
for ($i = 0; $i < $rounds; $i += 100) {
	$locks = array_map(fn (int $n) => $client->lock("many $n", 1.8, renewFor: 3600.0), range(1, 100));
	array_map(fn (RedisLock $lock) => $check($lock->acquire() !== null, 'acquire'), $locks);
	$attached = [];
	usleep(random_int(550_000, 600_000));
	foreach ($locks as $n => $lock) {
		usleep(random_int(0, 500));
		switch ($n % 4) {
			case 0:
				$check($lock->release(), 'release');
				$check($key($lock) === null, 'the key after release');
				break;
			case 1:
				$attached[] = $other = $client->lock($lock->name, 1.8, renewFor: 3600.0);
				$check($other->attach($lock->detach()) !== null, 'attach');
				break;
			case 2:
				$check($lock->renew(60.0) && $lock->remaining() > 50, 'renew');
				$attached[] = $lock;
				break;
			case 3:
				$lock->detach();
		}
	}
	usleep(2_400_000);
	foreach ($locks as $n => $lock) {
		$n % 4 === 3 && $check($key($lock) === null, 'renewed after detach');
	}
	foreach ($attached as $lock) {
		$check($lock->isHeld() && $lock->release(), 'kept after attach or renew');
	}
}
same([], $wrong, 'the owner and the thread never disagree');
done();
?>
--EXPECT--
4 checks passed
