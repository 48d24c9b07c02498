--TEST--
TLS: certificates and keys are read once, and again when they have changed
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
if (!is_readable('/proc/self/io')) {
	echo 'skip the system does not count what a process reads';
}
?>
--FILE--
<?php
require __DIR__ . '/tls.inc';

$ca = new Authority();
$other = new Authority('another authority');
$ours = $ca->issue('DNS:worker');
$foreign = $other->issue('DNS:worker');
$server = tls_server($ca->issue('IP:127.0.0.1'), $ca, ['tls-auth-clients' => 'optional']);
$folder = new Folder();
$redis = $server->connect();

/** Whether a new connection is accepted by both sides. */
$connects = function (array $options) use ($server, $redis): bool {
	$redis->must('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes');
	try {
		return (new RedisLock\Client(tls_dsn($server, $options + ['connect_timeout' => 20]), 'test:', timeout: 20.0))->inspect('job')['held'] === false;
	} catch (RedisLock\ConnectionException) {
		return false;
	} catch (RedisLock\UncertainException $unknown) {
		// The polyfill may only learn of a refusal after it has sent its command.
		return on_polyfill() ? false : throw $unknown;
	}
};

// As large as that of a system: what is not a certificate is read, too.
$bundle = "$folder->path/bundle.pem";
file_put_contents($bundle, str_repeat(str_repeat('#', 63) . "\n", 1 << 14) . file_get_contents($ca->file));
$read = fn () => (int) substr(file('/proc/self/io')[0], strlen('rchar: '));
$before = $read();
for ($i = 0; $i < 5; $i++) {
	same(true, $connects(['cafile' => $bundle]), "connection $i");
}
// PHP reads it for each connection of the polyfill.
if (!on_polyfill()) {
	between(filesize($bundle), 2 * filesize($bundle), $read() - $before, 'five connections have read it once');
}

// Written anew, and replaced by another file as a deployment does it.
$cafile = "$folder->path/ca.pem";
copy($other->file, $cafile);
same(false, $connects(['cafile' => $cafile]), 'cafile: another authority');
copy($ca->file, $cafile);
same(true, $connects(['cafile' => $cafile]), 'cafile: written anew');
copy($other->file, "$cafile.new");
rename("$cafile.new", $cafile);
same(false, $connects(['cafile' => $cafile]), 'cafile: replaced');

// A certificate of our own, and its key.
$client = ['cert' => "$folder->path/client.pem", 'key' => "$folder->path/client.key"];
foreach ([[$foreign, false], [$ours, true], [$foreign, false]] as $i => [$certificate, $accepted]) {
	copy($certificate->cert, $client['cert']);
	copy($certificate->key, $client['key']);
	same($accepted, $connects($client + ['cafile' => $ca->file]), "cert and key: $i");
}
unlink($client['key']);
same(false, $connects($client + ['cafile' => $ca->file]), 'a key that is gone');

// A folder to which a certificate is added, and from which it is taken.
$capath = new Folder();
same(false, $connects(['capath' => $capath->path]), 'capath: empty');
$hash = trim(openssl('x509', '-noout', '-hash', '-in', $ca->file));
copy($ca->file, "$capath->path/$hash.0");
// File times are coarse: the removal below could get the same one.
touch($capath->path, time() - 60);
same(true, $connects(['capath' => $capath->path]), 'capath: added');
unlink("$capath->path/$hash.0");
same(false, $connects(['capath' => $capath->path]), 'capath: removed');

// What the system trusts.
$store = "$folder->path/store.pem";
copy($other->file, $store);
putenv("SSL_CERT_FILE=$store");
same(false, $connects([]), 'the system: another authority');
copy($ca->file, $store);
same(true, $connects([]), 'the system: changed');
done();
?>
--EXPECTREGEX--
(18|polyfill: 17) checks passed
