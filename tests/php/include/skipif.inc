<?php
/* For --SKIPIF--: says why if no server can be had. */
require_once __DIR__ . '/server.inc';
if (find_redis_binary() === null) {
	die('skip no redis-server or valkey-server: set TEST_REDIS_SERVER or install one');
}
