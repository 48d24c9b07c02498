<?php

/* A task of docs/pdo/README.md has done its work, and its second run changes nothing. */

declare(strict_types=1);

$expected = match (true) {
	str_contains(BLOCK, "['payment'") => [1000, 1300, 0],
	str_contains(BLOCK, "['prices'") => [1000, 1000, 1200],
};
same($expected, $stored(), 'after the first run');
eval(BLOCK);
same($expected, $stored(), 'after the second run');
