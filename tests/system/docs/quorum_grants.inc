<?php

/* After the example of docs/operations/quorum.md, the new nodes are in service. */

declare(strict_types=1);

check(acquire_briefly(new RedisLock('invoice:17'), wait: 5.0) !== null, 'the quorum grants a lock');
