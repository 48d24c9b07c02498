--TEST--
A host name with several addresses of which the first ones are silent
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/../include/skipif.inc';
require __DIR__ . '/namespace.inc';
if (namespace_command() === null) {
	echo 'skip no network namespace can be made here';
}
?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';
require __DIR__ . '/namespace.inc';

enter_namespace();

$folder = sys_get_temp_dir() . '/redislock-' . bin2hex(random_bytes(4));
mkdir($folder);
register_shutdown_function(fn () => run_or_fail('rm -r ' . escapeshellarg($folder)));
$silent = array_map(fn (int $i) => "127.0.0.$i", range(11, 17));
foreach ($silent as $address) {
	run_or_fail("iptables -A INPUT -d $address -j DROP");
}
file_put_contents("$folder/hosts", "$silent[0] two.test\n127.0.0.3 two.test\n"
	. implode('', array_map(fn (string $address) => "$address many.test\n", $silent)) . "127.0.0.3 many.test\n");
run_or_fail("mount --bind $folder/hosts /etc/hosts");
$server = RedisServer::start(['bind' => '127.0.0.3'], tcp: true);

foreach (['two.test', 'many.test'] as $host) {
	$client = new RedisLock\Client("redis://$host:$server->port", prefix(), connectTimeout: 5.0, timeout: 5.0);
	check(acquire_briefly($client->lock($host)) > 0, "$host: the address that answers is found");
	require_dropped_packets();
	wait_until(fn () => !str_contains((string) shell_exec('cat /proc/net/tcp'), ' 02 '), "$host: nothing is left of the others");
}
done();
?>
--EXPECT--
2 checks passed
