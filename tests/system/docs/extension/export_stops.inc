<?php

/* An export in docs/extension that loses its lock during one table does not begin the next one. */

declare(strict_types=1);

require __DIR__ . '/../failures/trial.inc';

// Without background renewal, only the block's own renew() can notice the loss.
const EXPORT = <<<'PHP'
	function exportTable(string $table): void
	{
		if ($table === 'customers') {
			tell('working');
			while (hear() && $GLOBALS['isRenewed'] && $GLOBALS['lock']->isHeld()) {
				tell('held');
			}
			tell('finished');
		}
		echo "exported $table\n";
	}
	PHP;

$trial = new Trial();
$isRenewed = var_export(str_contains(BLOCK, 'renewFor'), true);
// With a shorter TTL, the next renewal notices the loss sooner.
$trial->start(str_replace('ttl: 30.0', 'ttl: 3.0', BLOCK), "\$isRenewed = $isRenewed;\n" . EXPORT);
same('working', $trial->worker->hear(), 'the export begins');
check($trial->client->forceRelease('export'), 'the block holds its lock');
wait_until(fn () => $trial->worker->ask(true) === 'finished', 'the first table ends');
$output = $trial->worker->end()['output'];
check(preg_match('/^exported customers\n.*Uncaught/s', $output) === 1, 'the export fails', $output);
check(!str_contains($output, 'exported orders'), 'the next table is not exported', $output);
