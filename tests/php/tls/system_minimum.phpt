--TEST--
TLS: the minimum version of the system is never lowered
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tls.inc';

$ca = new Authority();
$certificate = $ca->issue('IP:127.0.0.1');
$folder = new Folder();
$code = 'try { (new RedisLock\Client($argv[1]))->inspect("job"); echo "connected"; }
	catch (RedisLock\ConnectionException) { echo "refused"; }';
$cases = [['1.3', '1.2', 'refused'], ['1.3', '1.3', 'connected'], ['1', '1.2', 'connected']];
foreach ($cases as [$minimum, $offered, $outcome]) {
	$server = tls_server($certificate, $ca, ['tls-protocols' => "TLSv$offered"]);
	$file = "$folder->path/openssl.cnf";
	file_put_contents($file, "openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\nMinProtocol=TLSv$minimum\n");
	$dsn = tls_dsn($server, ['cafile' => $ca->file, 'connect_timeout' => 30, 'timeout' => 30]);
	$command = php_command() . ' -r ' . escapeshellarg($code) . ' ' . escapeshellarg($dsn);
	same(
		$outcome,
		shell_exec('OPENSSL_CONF=' . escapeshellarg($file) . " $command"),
		"minimum $minimum, server $offered",
	);
}
done();
--EXPECT--
3 checks passed
