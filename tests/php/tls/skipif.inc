<?php
/* For --SKIPIF-- of the tests of TLS. */
require __DIR__ . '/../include/skipif.inc';
if (!is_built_with_tls()) {
	echo 'skip redislock was built without TLS';
} elseif (trim((string) shell_exec('command -v openssl')) === '') {
	echo 'skip there is no openssl program to make certificates with';
} elseif (str_contains((string) shell_exec(escapeshellarg((string) find_redis_binary()) . ' --tls-port 0 --port x 2>&1'), 'tls-port')) {
	// The first line that it complains of is that with the bad port, if it knows the other one.
	echo 'skip this Redis has no TLS';
}
