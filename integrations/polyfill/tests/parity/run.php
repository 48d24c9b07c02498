<?php

/*
 * Runs generated programs on the extension, on the polyfill with phpredis and with Predis, and on FakeClient. All must
 * keep the promises of the manual, and may only differ where docs/reference/polyfill.md or README.md says so.
 *
 *   integrations/polyfill/test parity
 *
 * TEST_SEED is the seed of the first program, and TEST_PARITY_PROGRAMS is their number. TEST_LONG=1 runs 20 times as
 * many. A failure prints its seed and a shortened program, with times in units of Step::UNIT.
 *
 * Author writes a Program of Steps. Stage has each worker's Actors perform it, while a Relay adds the Faults. Promises
 * and Comparison then judge the Outcomes. No step waits for a timeout, and time only passes by moving the clocks.
 * When you fix a failure, add its shortened program to Examples.
 */

declare(strict_types=1);

namespace RedisLock\Parity;

require __DIR__ . '/../../../../tests/php/include/process.inc';
require __DIR__ . '/../../../../tests/php/faults/clock.inc';
spl_autoload_register(fn (string $class) => require __DIR__ . '/' . substr(strrchr($class, '\\'), 1) . '.php');

const PROGRAMS = 1000;
const MOST_FAILURES = 5;

/**
 * @param array<string, list<Outcome>> $runs
 * @param array<string, int> $listed counts the runs that end their comparison at a listed difference
 * @return ?array{int, string} the step at which something is wrong, and what
 */
function judge(Program $program, array $runs, array &$listed = []): ?array
{
	foreach ($runs as $name => $run) {
		[$step, $broken] = Promises::findBroken($program, $run);
		if ($broken !== null) {
			return [$step, "$name: $broken"];
		}
	}
	foreach (array_diff_key($runs, ['extension' => true]) as $name => $run) {
		$comparison = new Comparison($program, $name === 'FakeClient');
		[$step, $words] = $comparison->findDifference($runs['extension'], $run);
		if ($words !== null) {
			$listed[$words] = ($listed[$words] ?? 0) + 1;
		} elseif ($step !== null) {
			return [$step, "$name differs from the extension at {$run[$step]->step->call}"];
		}
	}
	return null;
}

function print_shortened(Stage $stage, Program $program, string $problem): void
{
	$stillFails = fn (Program $shorter) => (judge($shorter, $stage->run($shorter))[1] ?? null) === $problem;
	$program = $program->shorten($stillFails);
	$runs = $stage->run($program);
	foreach ($program->objects as $who => [$method, $arguments]) {
		echo "  $who = ", new Step('client', $method, $arguments), "\n";
	}
	foreach (array_slice($program->stepsToTheEnd(), 0, (judge($program, $runs)[0] ?? 99) + 1) as $i => $step) {
		$seen = [];
		foreach ($runs as $name => $run) {
			$seen[(string) $run[$i]][] = $name;
		}
		echo "  $step\n";
		foreach ($seen as $outcome => $names) {
			echo '      ', count($seen) > 1 ? implode(', ', $names) . ': ' : '', "$outcome\n";
		}
	}
}

$first = (int) (getenv('TEST_SEED') ?: 1);
$count = (int) (getenv('TEST_PARITY_PROGRAMS') ?: PROGRAMS * (getenv('TEST_LONG') ? 20 : 1));
$stage = new Stage();
foreach (Examples::all() as $title => [$program, $expected]) {
	$runs = $stage->run($program);
	$seen = array_map(fn (array $run) => (string) $run[count($program->steps) - 1], $runs);
	same([null, []], [judge($program, $runs)[1] ?? null, array_diff($seen, [$expected])], $title);
}

$failures = $listed = [];
$totals = ['programs' => 0, 'of them on FakeClient' => 0, 'steps' => 0, 'steps with a fault' => 0];
for ($seed = $first; $seed < $first + $count && count($failures) < MOST_FAILURES; $seed++) {
	$program = (new Author($seed))->write();
	$runs = $stage->run($program);
	$totals['programs']++;
	$totals['of them on FakeClient'] += (int) isset($runs['FakeClient']);
	$totals['steps'] += count($program->steps);
	$totals['steps with a fault'] += count(array_filter(array_column($runs['extension'], 'fates')));
	[, $problem] = judge($program, $runs, $listed);
	if ($problem !== null && !isset($failures[$problem])) {
		$failures[$problem] = true;
		check(false, "$problem (TEST_SEED=$seed TEST_PARITY_PROGRAMS=1)");
		print_shortened($stage, $program, $problem);
	}
}

foreach ($totals as $what => $total) {
	echo "$total $what\n";
	check($total > 0 || $count < 100 || $failures !== [], "there were $what");
}
$docs = __DIR__ . '/../../../../docs';
$pages = file_get_contents("$docs/reference/polyfill.md") . file_get_contents(__DIR__ . '/README.md');
$manual = preg_replace('/\s+/', ' ', $pages);
foreach ($listed as $words => $total) {
	echo "$total runs differ as listed: $words\n";
	check(str_contains($manual, $words), "docs/reference/polyfill.md or README.md says: $words");
}
done();
exit(\Checks::$failed > 0 ? 1 : 0);
