<?php

/* In "Handing a lock over" of docs/extension/workers.md, the second object takes over. */

declare(strict_types=1);

check($second > $first, 'the second fencing token is larger');
same([false, true], [$here->isHeld(), $there->release()], 'only the second object holds the lock');
