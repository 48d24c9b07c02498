<?php

/*
 * Names each block of docs/operations that is neither tested nor marked as untested. It starts no program.
 *
 *   php untested.php DOCS
 */

declare(strict_types=1);

require __DIR__ . '/Blocks.php';

$unmarked = (new Blocks($argv[1]))->unmarked();
foreach ($unmarked as $place) {
	echo "docs/operations/$place: test this block, and list it in tests/system/docs/in_use/Blocks.php. ",
		"If it cannot be tested, call it \"untested\" in the paragraph above it\n";
}
exit($unmarked === [] ? 0 : 1);
