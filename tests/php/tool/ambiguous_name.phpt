--TEST--
A name that can be read with and without its \xNN codes reaches no lock
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

function hold(string $name): RedisLock
{
	$lock = client()->lock($name, 600.0);
	$lock->acquire();
	return $lock;
}

function refused(string $name, RedisLock $other, string $what): void
{
	$commands = [
		['release', '--force', '--yes', $name],
		['release', '--token', (string) $other->token(), $name],
		['inspect', '--test', $name],
		['watch', '--until', 'held', '--for', '1', $name],
		['raise-fence', '--wait', '0', $name, '5'],
	];
	foreach ($commands as $words) {
		$ran = tool($words);
		check($ran['status'] === 64 && str_contains($ran['err'], 'ambiguous'), "$what: $words[0]", ran: $ran);
	}
	same(true, $other->renew(), "$what: the other lock is still held");
}

// No list shows a digit as a code, so Redis need not remember the lock that is meant.
$order = hold('order:1');
refused('order:\x31', $order, 'a code for a printable character');

$tab = hold("a\tb");
$literal = hold('a\x09b');
same(['a\x09b'], array_column(tool_json(['ls', 'a?x09b']), 'name'), 'JSON has the name as it is');
refused('a\x09b', $tab, 'both locks are held');
check(str_contains(tool(['inspect', 'a\x09b'])['err'], 'a\x5cx09b'), 'the message spells the name');
same(0, tool(['release', '--force', '--yes', 'a\x5cx09b'])['status'], 'that spelling is accepted');
same([false, true], [$literal->renew(), $tab->renew()], 'and reaches the lock from JSON');
refused('a\x09b', $tab, 'the lock from JSON has ended');
same([0, false], [tool(['release', '--force', '--yes', "a\tb"])['status'], $tab->renew()], 'the bytes themselves');

foreach (["c\nd" => 'c\x0ad', str_repeat("\xff", 500) => str_repeat('\xff', 500)] as $name => $shown) {
	$lock = hold($name);
	same([0, false], [tool(['release', '--force', '--yes', $shown])['status'], $lock->renew()], 'a name from ls');
}
done();
--EXPECTF--
%d checks passed
