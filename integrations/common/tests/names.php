<?php

/* A list of locks may repeat its names, but an endless one is refused. */

declare(strict_types=1);

use RedisLock\Common\Retry\AllLocks;

require __DIR__ . '/../../../tests/php/include/check.inc';
require __DIR__ . '/../src/Retry/AllLocks.php';

$read = 0;
$lines = function (int $accounts, int $count = PHP_INT_MAX) use (&$read): Generator {
	for ($read = 1; $read <= $count; $read++) {
		yield 'account:' . $read % $accounts;
	}
};
throws(InvalidArgumentException::class, fn () => AllLocks::sorted($lines(PHP_INT_MAX)), 'endless names', 'not 101');
same(101, $read, 'the names that were read');
throws(InvalidArgumentException::class, fn () => AllLocks::sorted($lines(20)), 'an endless repetition', 'repeated');
same(100, count(AllLocks::sorted($lines(100, 5000))), 'a generator with repetitions');
same(['a'], AllLocks::sorted(array_fill(0, 200_000, 'a')), 'an array always ends');
