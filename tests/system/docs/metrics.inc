<?php
/* Shows the file that examples/write-metrics.php has written. */
declare(strict_types=1);

readfile('redislock-mails-1.prom');
