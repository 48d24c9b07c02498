<?php

/* The example for redislock/pdo in README.md has withdrawn its amount. */

declare(strict_types=1);

same(7500, $db->query('SELECT cents FROM account')->fetchColumn(), 'the balance');
