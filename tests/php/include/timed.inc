<?php
/*
 * For a test with an upper bound on a duration, where no order or count shows the same. Its PHPT requires this file
 * itself: that is how scripts/test finds it, and runs it with only work of the lowest priority beside it.
 */
declare(strict_types=1);

require_once __DIR__ . '/check.inc';

/** What the machine may add to a duration, in seconds. */
const SLACK = 2.5;

/**
 * As between(), for a duration. With TEST_BUSY the test runs again, on another build and beside other work.
 * A duration then says nothing about the code, so only the lower bound counts.
 */
function lasts(float $least, float $most, mixed $seconds, string $what): void
{
	between($least, getenv('TEST_BUSY') ? INF : $most, $seconds, $what);
}
