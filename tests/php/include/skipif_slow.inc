<?php
/* For --SKIPIF-- of a test that takes more than about two seconds: scripts/test --quick leaves it out, and whoever runs the
 * others begins with it. */
require __DIR__ . '/skipif.inc';
if (getenv('SKIP_SLOW_TESTS')) {
	die('skip slow test');
}
