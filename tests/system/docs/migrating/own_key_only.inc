<?php

/* The good release of docs/extension/from-set-nx.md only deletes the key of its own holder. */

declare(strict_types=1);

foreach (['theirs' => '1', 'mine' => '0'] as $holder => $remains) {
	$redis->send('SET', 'lock:order:17', $holder);
	eval(strstr(BLOCK, '$release'));
	same($remains, $redis->send('EXISTS', 'lock:order:17'), "a key that is $holder");
}
