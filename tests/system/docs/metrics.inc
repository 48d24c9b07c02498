<?php
/* Shows the file that the example of docs/metrics.md has written. */
declare(strict_types=1);

readfile('redislock-mails-1.prom');
