<?php
/* Shows the file that examples/write-metrics.php has written, and tries names that would leave or break it. */
declare(strict_types=1);

foreach (['a/../b', "a\nb"] as $worker) {
	throws(InvalidArgumentException::class, fn () => write_metrics('.', $worker), 'the name ' . json_encode($worker));
}
readfile('redislock-mails-1.prom');
