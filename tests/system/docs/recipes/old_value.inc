<?php

/* remember() of docs/recipes/caching.md lets one request rebuild an entry, while the others return the old value. */

declare(strict_types=1);

require __DIR__ . '/trial.inc';

const FILE_CACHE = <<<'PHP'
	final class Files
	{
		public function get(string $key): mixed
		{
			return is_file($key) ? json_decode(file_get_contents($key), true) : null;
		}

		public function set(string $key, mixed $value, int $seconds): void
		{
			file_put_contents("$key.new", json_encode($value + ['keptFor' => $seconds]));
			rename("$key.new", $key);
		}
	}
	PHP;

// The lock must not expire on a busy machine.
$trial = new RecipeTrial(FILE_CACHE . str_replace('$ttl = 10.0', '$ttl = 600.0', BLOCK), '');
$ask = fn (string $compute): string => "remember(new Files(), 'entry', 300, fn () => $compute)";
$entry = fn (): array => json_decode(file_get_contents('entry'), true);
$age = fn () => file_put_contents('entry', json_encode(['freshUntil' => time() - 1] + $entry()));

$first = $trial->pause($ask("pause() ?? 'one'"));
$second = $trial->start($ask("'computed twice'"));
$trial->awaitWaiter('cache:entry');
same(['one', 'one'], [$trial->resume($first), $second->end()['output']], 'without an old value, a request waits');
same('one', $trial->run($ask("'computed twice'")), 'a fresh value is not computed again');
check($entry()['keptFor'] > 300, 'the cache keeps it for longer than it is fresh');

$age();
$first = $trial->pause($ask("pause() ?? 'two'"));
$begun = time();
same('one', $trial->run($ask("'computed twice'")), 'during a rebuild, a request returns the old value');
wait_until(fn () => time() > $begun, 'the rebuild takes a while');
same('two', $trial->resume($first), 'the rebuilding request returns the new one');
between($begun, $begun + 300, $entry()['freshUntil'], 'which counts as fresh from the start of its rebuild');

$age();
same(DomainException::class, $trial->run($ask('throw new DomainException()')), 'a rebuild fails');
$first = $trial->pause($ask('pause()'));
$trial->kill($first);
same('two', $trial->run($ask("'computed twice'")), "the old value outlasts a killed request's lock");
$trial->client->forceRelease('cache:entry');
same('three', $trial->run($ask("'three'")), 'then the next request rebuilds it');

$age();
$trial->server->kill();
same('three', $trial->run($ask("'computed without Redis'")), 'the old value is returned during an outage');
unlink('entry');
same('four', $trial->run($ask("'four'")), 'and a missing one is computed');
