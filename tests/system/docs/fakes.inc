<?php

/* What a reader of docs/pdo/testing.md has installed: redislock/pdo, and the fakes of redislock/polyfill. */

declare(strict_types=1);

require __DIR__ . '/../../../integrations/pdo/tests/docs.inc';
require __DIR__ . '/polyfill.inc';
