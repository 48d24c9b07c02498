<?php

/* What a reader of docs/recipes/batch-jobs.md has: the functions of examples/import.php, and an upload. */

declare(strict_types=1);

require __DIR__ . '/../../../../integrations/pdo/tests/docs.inc';

$example = file_get_contents(__DIR__ . '/../../../../examples/import.php');
eval(substr(strstr($example, "\n\$save = ", true), strlen('<?php')));
$upload = (object) ['id' => 42, 'supplierId' => 7, 'path' => "data:text/plain,product,cents\na,1\nb,2\nc,3"];
