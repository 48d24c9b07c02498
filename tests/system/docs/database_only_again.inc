<?php

/*
 * Each plain PHP block of docs/recipes/database-only.md changes one row, and a rival with the same input changes none.
 */

declare(strict_types=1);

$changes = fn (): int => $db->query('SELECT total_changes()')->fetchColumn();
same(3, $changes(), 'one row has changed after the two of the set-up');
eval(BLOCK);
same(3, $changes(), 'the rival changes nothing');
