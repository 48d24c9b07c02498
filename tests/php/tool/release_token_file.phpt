--TEST--
redislock release reads --token-file as people save it, and tries its exact bytes first
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
--FILE--
<?php

require __DIR__ . '/tool.inc';

$count = 0;
$release = function (string $token, string $file) use (&$count): array {
	$name = 'job' . ++$count;
	client()->lock($name, 600.0, autoRelease: false)->acquire(30.0, $token);
	$ran = tool(['release', $name, '--token-file', '-'], input: $file);
	same($ran['status'] !== 0, client()->inspect($name)['held'], 'the status tells whether the lock is still held');
	return [$ran['status'], $ran['err']];
};

foreach (["a1 \n", "\ta1", "\n\na1\n  \n", "\u{FEFF}a1\r\n", "\u{FEFF}# from inspect\r\na1", "# note\ra1\r"] as $file) {
	same([0, ''], $release('a1', $file), json_encode($file));
}
foreach ([' a1 ', '#1', "a\n1", "\xFF\xFEa\0"] as $token) {
	same([0, ''], $release($token, "$token\n"), 'the chosen token ' . bin2hex($token));
}
same(1, $release('a1', " b2 \n")[0], 'another token');

$refused = [
	["\xFF\xFEa\0001\0\r\0\n\0", 'not UTF-16'],
	[" \n", 'owner token alone'],
	["Token:\na1\n", 'owner token alone'],
	[str_repeat('a', 70_000), 'owner token alone'],
];
foreach ($refused as [$file, $cause]) {
	[$status, $message] = $release('a1', $file);
	check($status === 64 && str_contains($message, $cause), $cause, message: $message);
}
$unusable = ['/dev/zero' => 'longer than 1 MiB', __DIR__ => 'Is a directory', '' => 'name of the file is empty'];
foreach ($unusable as $path => $cause) {
	$ran = tool(['release', 'job', '--token-file', $path]);
	check($ran['status'] === 64 && str_contains($ran['err'], $cause), $cause, ran: $ran);
}
done();
--EXPECTF--
%d checks passed
