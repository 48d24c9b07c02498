<?php

/* The webhook with versions of docs/recipes/web-requests.md keeps the newest state, in whatever order events come. */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

$trial = new RecipeTrial(BLOCK, 'CREATE TABLE subscription (id TEXT PRIMARY KEY, status TEXT, version INT)');
$event = fn (string $id, int $version): string => "applyEvent(\$db, '$id', $version, 'state $version')";
$status = fn (string $id): array => $trial->column("SELECT status FROM subscription WHERE id = '$id'");

foreach ([[2, 2], [1, 2], [10, 10], [10, 10], [9, 10]] as [$version, $newest]) {
	same('', $trial->run($event('late', $version)), "version $version is accepted");
	same(["state $newest"], $status('late'), "after version $version");
}

foreach (['old-first' => [1, 2], 'new-first' => [2, 1]] as $id => [$firstVersion, $secondVersion]) {
	$first = $trial->pause($event($id, $firstVersion), 'before INSERT INTO subscription');
	$second = $trial->start($event($id, $secondVersion));
	$trial->awaitWaiter("subscription:$id");
	same(['', ''], [$trial->resume($first), $second->end()['output']], 'both requests of a race succeed');
	same(['state 2'], $status($id), "the race $id");
}

$trial->kill($trial->pause($event('late', 11), 'after UPDATE subscription'), 'subscription:late');
same(['state 10'], $status('late'), 'a killed request saves nothing');
same('', $trial->run($event('late', 11)), 'the sender tries again');
same(['state 11'], $status('late'), 'and its event is applied');
