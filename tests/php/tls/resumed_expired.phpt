--TEST--
TLS: a session is not resumed once the server's certificate has expired
--EXTENSIONS--
redislock
--SKIPIF--
<?php
require __DIR__ . '/skipif.inc';
require __DIR__ . '/../faults/clock.inc';
c_compiler() !== null || die('skip needs a C compiler');
?>
--FILE--
<?php
require __DIR__ . '/tls.inc';
require __DIR__ . '/../faults/clock.inc';

/*
 * A server that resumes a session shows no certificate, so OpenSSL does not notice the expiry. The worker's clock
 * starts half an hour before it, and then moves by an hour. The session itself is still valid then.
 */
$ca = new Authority();
// The authority lasts two days, and must outlive this certificate.
$certificate = $ca->issue('IP:127.0.0.1', days: 1);
$expiry = 86_400;
$code = <<<'PHP'
	$lock = (new RedisLock\Client($argument, 'test:', timeout: 20.0, retryFor: 0.0))->lock('job', 60.0);
	while (hear() === 'lock') {
		try {
			tell($lock->acquire() > 0 && $lock->release() ? 'locked' : 'not locked');
		} catch (RedisLock\ConnectionException $failure) {
			tell($failure->getMessage());
		}
	}
	PHP;
foreach (['TLSv1.2', 'TLSv1.3'] as $version) {
	$server = tls_server($certificate, $ca, ['tls-protocols' => $version, 'tls-session-cache-timeout' => '86400']);
	$redis = $server->connect();
	$clock = new WallClock($expiry - 1800);
	$dsn = tls_dsn($server, ['cafile' => $ca->file, 'connect_timeout' => 20]);
	$worker = $clock->inPhp(fn () => new Worker($code, $dsn));
	$reconnect = function () use ($redis, $worker): string {
		$redis->must('CLIENT', 'KILL', 'TYPE', 'normal', 'SKIPME', 'yes');
		return $worker->ask('lock');
	};
	same(['locked', 'locked'], [$reconnect(), $reconnect()], "$version: before the expiry");
	$clock->set($expiry + 1800);
	$said = $reconnect();
	$missing = array_filter(tls_reason('was rejected', 'expired'), fn (string $word) => !str_contains($said, $word));
	check($missing === [], "$version: after it", said: $said);
	$worker->tell('end');
	same(['output' => '', 'status' => 0], $worker->end(), "$version: the worker ends well");
}
done();
--EXPECT--
6 checks passed
