<?php

/* The webhook without versions of docs/recipes/web-requests.md ends with the latest state of the provider. */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

$trial = new RecipeTrial(BLOCK, 'CREATE TABLE subscription (id TEXT PRIMARY KEY, status TEXT)');
$event = "syncSubscription(\$db, 'a', fn () => file_get_contents('provider'))";
$status = fn (): array => $trial->column('SELECT status FROM subscription');

file_put_contents('provider', 'active');
$first = $trial->pause($event, 'before INSERT INTO subscription');
file_put_contents('provider', 'paused');
$second = $trial->start($event);
$trial->awaitWaiter('subscription:a');
file_put_contents('provider', 'cancelled');
same(['', ''], [$trial->resume($first), $second->end()['output']], 'both requests of a race succeed');
same(['cancelled'], $status(), 'the second one only fetches once it has the lock');

same('', $trial->run($event), 'a duplicate succeeds');
same(['cancelled'], $status(), 'and changes nothing');

$fails = "syncSubscription(\$db, 'a', fn () => throw new RuntimeException())";
same(RuntimeException::class, $trial->run($fails), 'a failure of the provider reaches the sender');

file_put_contents('provider', 'renewed');
$trial->kill($trial->pause($event, 'after UPDATE subscription'), 'subscription:a');
same(['cancelled'], $status(), 'a killed request saves nothing');
same('', $trial->run($event), 'the sender tries again');
same(['renewed'], $status(), 'and the new state is saved');
