<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

// OPcache ignores evaluated code, so these values are counted strings, as those of any enum are on the command line.
eval('namespace ' . __NAMESPACE__ . '; enum Stage: string { case Offered = "offered"; case Signed = "signed"; }');
