<?php
declare(strict_types=1);

// For ./run, which has checked the arguments: WITHDRAWALS FRAMEWORKS PARTS DATABASE. The lists have spaces.

namespace RedisLock\Tests\Withdrawals;

require __DIR__ . '/faults.php';
require __DIR__ . '/invoices.php';
require __DIR__ . '/queue_cuts.php';
require __DIR__ . '/transfers.php';

[$frameworks, $parts, $database] = [explode(' ', $argv[2]), explode(' ', $argv[3]), $argv[4]];
$scenarios = [
	'storm' => ['storm' => static fn (Bank $bank, string $form) => storm($bank, $form, (int) $argv[1])],
	'overlaps' => ['overlaps' => overlaps(...)],
	'cuts' => ['cuts, retry in the same worker' => static fn (Bank $bank, string $form) => cuts($bank, $form, true)],
];
$forms = ['once'];
if ($database === 'pgsql' || getenv('TEST_LONG')) {
	$scenarios['cuts']['cuts, retry in another worker'] = static fn (Bank $bank, $form) => cuts($bank, $form, false);
	// The control: without once(), the same faults must repeat a withdrawal.
	$forms[] = 'transaction';
}
$hasFailed = false;
$report = static function (bool $holds, string $line) use (&$hasFailed): void {
	$hasFailed = $hasFailed || !$holds;
	echo $holds ? 'ok' : 'FAILED', " $line\n";
};
foreach ($frameworks as $framework) {
	if ($database === 'pgsql' && in_array('invoices', $parts, true)) {
		invoices($framework, $report);
	}
	if ($framework === 'laravel' && in_array($database, ['pgsql', 'mariadb'], true) && in_array('cuts', $parts, true)) {
		queue_cuts($database, $report);
	}
	$suitsTransfers = $database === 'pgsql' || $parts === ['transfers']
		|| (getenv('TEST_LONG') && $database !== 'sqlite');
	if ($suitsTransfers && in_array('transfers', $parts, true)) {
		transfers($framework, $database, $report);
	}
	if (array_diff($parts, ['invoices', 'transfers']) === []) {
		continue;
	}
	$bank = new Bank($framework, $database === 'mariadb' ? 'mysql' : $database);
	$possible = $database === 'sqlite' ? array_diff($parts, ['cuts', 'statements']) : $parts;
	foreach (array_merge(...array_values(array_intersect_key($scenarios, array_flip($possible)))) as $name => $run) {
		// One control is enough for the cuts.
		foreach (str_contains($name, 'another worker') ? ['once'] : $forms as $form) {
			$faults = $run($bank, $form);
			$books = $bank->closeBooks();
			$isRight = $books['repeated'] + $books['missing'] + $books['wrongBalances'] === 0;
			$report(
				$form === 'once' ? $isRight : $books['repeated'] > 0,
				"$framework, $database, $name" . ($form === 'once' ? '' : ', WITHOUT once()') . vsprintf(
					': %d withdrawals took %d cents, %d repeated, %d missing, %d wrong balances',
					$books,
				) . " ($faults)",
			);
		}
	}
	if (in_array('statements', $possible, true)) {
		$statements = extra_statements($bank);
		$report($statements <= 1, "$framework, $database: statements that once() adds: $statements");
	}
	unset($bank);
}
exit((int) $hasFailed);
