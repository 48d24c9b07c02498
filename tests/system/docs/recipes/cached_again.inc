<?php

/* The call of cached() in docs/recipes/caching.md computes its value once. */

declare(strict_types=1);

eval(BLOCK);
same(['call' => 1], $bestSellers, 'a second request gets the first value');
