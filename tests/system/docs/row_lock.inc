<?php

/* The function of examples/row-lock.php leaves its connection usable after a failure. */

declare(strict_types=1);

throws(DomainException::class, fn () => add_interest($db, 2), 'an unknown wallet');
same(1020, add_interest($db, 1), 'the next call');
