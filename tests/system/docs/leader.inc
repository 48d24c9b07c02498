<?php
/* The leader of examples/leader.php when it has a rival, loses its lock or hangs. */
declare(strict_types=1);

same('finished', lead(function () {
	same('standby', lead(fn () => throw new LogicException('two leaders'), wait: 0.0), 'a second worker');
	return false;
}), 'the leader shuts down');

same('lost', lead(fn () => (new RedisLock\Client())->forceRelease('leader')), 'no step follows a loss');

$fences = [];
same('lost', lead(function ($first) use (&$fences) {
	lead(function ($second) use ($first, &$fences) {
		$fences[] = $second <=> $first;
		return false;
	});
	return true;
}, lease: 3.0), 'a leader hangs');
same([1], $fences, 'the waiting worker takes over with a larger fence');
