<?php
/* Sends each hostile text through a lock's name, label and owner token. No lease expires during these checks. */
declare(strict_types=1);

use RedisLock\Tests\Support\HostileTexts;

require_once __DIR__ . '/check.inc';
require_once __DIR__ . '/../../support/HostileTexts.php';

/** What inspect() says about a lock, with the parts that differ between two runs replaced by whether they are right. */
function outline(RedisLock\LockProvider $client, string $name, ?string $token, string $label): array
{
	$seen = $client->inspect($name, details: true);
	// A label is cut and made printable, which leaves its first printable ASCII characters as they are.
	$start = substr($label, 0, strspn($label, implode(range(' ', '~')), 0, 200));
	$holders = array_map(fn (array $holder): array => [
		$holder['token'] === null ? null : ($token === null || $holder['token'] === $token),
		$holder['permits'] ?? null,
		$holder['minHold'],
		$holder['details']['pid'] ?? null,
		isset($holder['details']) && str_starts_with($holder['details']['label'], $start),
		isset($holder['details']) && preg_match('/^[^\p{Cc}\x{202e}]{1,200}$/Du', $holder['details']['label']) === 1,
	], $seen['holders'] ?? [$seen]);
	return [$seen['held'], $seen['waiters'], $holders];
}

/** The results of a lock's life, by step. */
function life(RedisLock\LockProvider $client, string $kind, string $name, string $label, ?string $token): array
{
	$make = fn (): object => match ($kind) {
		'set' => $client->locks([$name, 'second'], 60.0, label: $label),
		'permits' => $client->semaphore($name, 3, 60.0, 2, label: $label),
		default => $client->lock($name, 60.0, label: $label),
	};
	$lock = $make();
	$granted = match (true) {
		$token !== null => $lock->acquire(20.0, $token),
		$kind === 'shared' => $lock->acquireRead(20.0),
		default => $lock->acquire(20.0),
	};
	$steps = ['acquire' => ($kind === 'set' ? $granted[$name] ?? null : $granted) > 0];
	if ($token !== null && $kind === 'shared') {
		// Only in this way does a chosen token get into a list of holders.
		$steps['downgrade'] = $lock->downgrade() > 0;
	}
	$steps['inspect'] = outline($client, $name, $token, $label);
	$steps['rival'] = $make()->acquire();
	$steps['stranger'] = $client->release($name, 'stranger');
	$steps['renew'] = $lock->renew();
	if ($kind !== 'set') {
		$handed = $lock->detach();
		$lock = $make();
		$steps['attach'] = $lock->attach($handed) > $granted;
	}
	if ($kind === 'shared') {
		$steps['upgrade'] = $lock->upgrade() > $granted;
	}
	$steps['release'] = $lock->release();
	$steps['afterwards'] = outline($client, $name, $token, $label);
	return $steps;
}

/** @param list<string> $kinds */
function check_hostile_texts(
	RedisLock\LockProvider $client,
	string $where,
	array $kinds = ['exclusive', 'set', 'shared', 'permits'],
): void {
	$problems = [];
	foreach ($kinds as $kind) {
		$ways = [
			'name' => fn (string $text): array => life($client, $kind, $text, 'label', null),
			'label' => fn (string $text): array => life($client, $kind, 'name', $text, null),
		];
		// Sets and semaphores take no owner token.
		if ($kind === 'exclusive' || $kind === 'shared') {
			$ways['token'] = fn (string $text): array => life($client, $kind, 'name', 'label', $text);
		}
		foreach ($ways as $way => $send) {
			$harmless = $send(HostileTexts::HARMLESS);
			if (in_array(false, array_diff_key($harmless, ['stranger' => 0]), true)) {
				$problems[] = "a harmless text as the $way, $kind: " . json_encode($harmless);
			}
			foreach (HostileTexts::all() as $title => $text) {
				// The manual says that inspect() mistakes such an owner token for a minimum hold time.
				$excused = $way === 'token' && str_starts_with($text, 'minhold:') ? ['inspect' => null] : [];
				$difference = difference(array_diff_key($harmless, $excused), fn (): array => $send($text), $way);
				if ($difference !== null) {
					$problems[] = "\"$title\" as the $way, $kind: $difference";
				}
			}
		}
	}
	check($problems === [], "$where: hostile texts are treated like a harmless one\n" . implode("\n", $problems));
}

/** Null if the outcome is the same, or if the argument was refused. */
function difference(array $harmless, Closure $send, string $argument): ?string
{
	try {
		$steps = $send();
	} catch (Throwable $thrown) {
		return $thrown instanceof ValueError && str_contains($thrown->getMessage(), "\$$argument")
			? null
			: $thrown::class . ": {$thrown->getMessage()}";
	}
	foreach ($harmless as $step => $expected) {
		if ($steps[$step] !== $expected) {
			return "$step gives " . json_encode($steps[$step]) . ' instead of ' . json_encode($expected);
		}
	}
	return null;
}
