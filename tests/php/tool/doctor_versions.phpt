--TEST--
redislock doctor shows the installed versions, and gives only a hint when they differ
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start(['appendonly' => 'yes']);
$version = phpversion('redislock');
$doctor = fn (string $folder) => tool(['doctor', '--strict'], ['REDISLOCK_SERVERS' => $server->dsn()], folder: $folder);
$expect = function (array $ran, string $versions, bool $differ, string $case): void {
	check(str_contains($ran['out'], "\nversions $versions\n"), "$case: the versions", ran: $ran);
	same([0, $differ], [$ran['status'], str_contains($ran['out'], 'hint     versions-differ')], "$case: the hint");
};
$install = fn (array $packages) => file_put_contents(
	"$server->dir/vendor/composer/installed.json",
	json_encode(['packages' => [['name' => 'psr/log', 'version' => '3.0.0'], ...$packages]]),
);
$own = "extension $version, CLI $version";
mkdir("$server->dir/vendor/composer", recursive: true);

$install([7, ['name' => 'redislock/pdo', 'version' => []]]);
$expect($doctor($server->dir), $own, false, 'invalid entries');
$packages = ["$version-p20270131120000" => false, 'dev-main' => false, '1.4.0' => true, 'v1.4.0' => true];
foreach ($packages as $package => $differ) {
	$install([['name' => 'redislock/pdo', 'version' => $package]]);
	$expect($doctor($server->dir), "$own, redislock/pdo $package", $differ, $package);
}

$install([['name' => 'redislock/pdo', 'version' => $version]]);
$program = copy_tool("$server->dir/vendor/redislock/cli");
$class = dirname($program, 2) . '/tool/Application.php';
file_put_contents($class, str_replace("'$version'", "'3.99.0'", file_get_contents($class)));
putenv("REDISLOCK_TOOL=$program");
$expect($doctor('/'), "extension $version, CLI 3.99.0, redislock/pdo $version", true, 'a newer CLI, from elsewhere');

mkdir("$server->dir/other/vendor/composer", recursive: true);
$other = ['packages' => [['name' => 'redislock/pdo', 'version' => '1.0.0']]];
file_put_contents("$server->dir/other/vendor/composer/installed.json", json_encode($other));
$versions = "extension $version, CLI 3.99.0, redislock/pdo $version";
$expect($doctor("$server->dir/other"), $versions, true, 'from another application');
mkdir("$server->dir/vendor/bin");
file_put_contents("$server->dir/vendor/bin/redislock", '<?php include ' . var_export($program, true) . ';');
putenv("REDISLOCK_TOOL=$server->dir/vendor/bin/redislock");
$expect($doctor('/'), $versions, true, 'through vendor/bin');

// The CLI does not run on another major version of the extension.
file_put_contents($class, str_replace("'3.99.0'", "'4.0.0'", file_get_contents($class)));
$environment = ['REDISLOCK_SERVERS' => $server->dsn()];
$ran = tool(['run', 'job', 'echo', 'started'], $environment);
same([78, '', 1], [$ran['status'], $ran['out'], substr_count($ran['err'], "\n")], 'one error, and no command');
check(preg_match("/needs version 4\.x of .* has loaded $version/", $ran['err']) === 1, 'both versions', ran: $ran);
same(78, tool(['ls'], $environment)['status'], 'ls');
same(0, tool(['--help'], $environment)['status'], 'the help');
done();
--EXPECT--
20 checks passed
