<?php

/* The types that docs/extension/testing.md calls good take real and fake locks, and the wrong one does not. */

declare(strict_types=1);

require __DIR__ . '/../polyfill.inc';
require __DIR__ . '/../failures/trial.inc';

[$wrong, $single, $set] = array_map(fn (string $line) => eval("return $line"), explode("\n", trim(BLOCK)));
$fake = new RedisLock\Testing\FakeClient();
throws(TypeError::class, fn () => $fake->lock('a')->synchronized($wrong), 'a callback for RedisLock');
$trial = new Trial();
foreach ([$fake, $trial->client] as $locks) {
	$locks->lock('a')->synchronized($single);
	$locks->semaphore('b', 2)->synchronized($single);
	$locks->locks(['a', 'c'])->synchronized($set);
}
