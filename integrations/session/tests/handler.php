<?php
/* The decorator around phpredis's handler and PHP's files. The locks have a server of their own, which can fail. */
declare(strict_types=1);

require __DIR__ . '/site.inc';
require __DIR__ . '/pages/action.php';

const BUSY = 'RedisLock\Session\SessionBusyException: The session did not start';
const LOST = 'RedisLock\LostException: The session was not saved';

function options(mixed ...$options): array
{
	return ['options' => json_encode($options)];
}

/** What must be the same with and without the decorator. */
function check_parity(Site $site, string $what): void
{
	$unknown = $site->get('chosenbythevisitor0123456789', 'add');
	check(!in_array($unknown->cookie, [null, 'chosenbythevisitor0123456789'], true), "$what: strict mode");
	$malformed = $site->get('a/b%00c', 'add');
	same(['1', true], [$malformed->body, $malformed->cookie !== null], "$what: and a malformed one");
	$lax = ['ini' => ['session.use_strict_mode' => '0']];
	$site->get($chosen = bin2hex(random_bytes(13)), 'add', $lax);
	same('2', $site->get($chosen, 'add', $lax)->body, "$what: without strict mode, an id is adopted");

	$id = $site->visit();
	$reply = $site->get($id, 'add');
	same(['2', null], [$reply->body, $reply->cookie], "$what: a known id stays");
	same('3', $site->get($id, 'add', ['peek' => 1])->body, "$what: read_and_close reads");
	same('3', $site->get($id, 'add,abort')->body, "$what: and saves nothing");
	same('3', $site->get($id, 'add,add,create-id,reset,add')->body, "$what: nor does an abort; a reset reads again");
	same('5', $site->get($id, 'add,close,start,add,create-id')->body, "$what: a session starts twice");
	$site->get($id, 'add,exit');
	same('6', $site->get($id, '')->body, "$what: exit() saves");

	$rotated = $site->get($id, 'add,rotate,add')->cookie;
	same(['7', '8'], [$site->get($id, '')->body, $site->get($rotated, '')->body], "$what: a new id keeps the old");
	$new = $site->get($id, 'login,add')->cookie;
	same(['0', '8'], [$site->get($id, '')->body, $site->get($new, '')->body], "$what: or deletes it");
	$site->get($new, 'logout');
	$reply = $site->get($new, '');
	same(['0', true], [$reply->body, $reply->cookie !== null], "$what: a logout ends the id");
	same('', $site->errors(), "$what: nothing is logged");

	$site->get($rotated, 'add,fatal');
	same('9', $site->get($rotated, '')->body, "$what: a fatal error saves");
	contains('Allowed memory size', $site->errors(), "$what: and was one");
}

[$store, $locks] = [RedisServer::start(tcp: true), RedisServer::start()];
$client = new RedisLock\Client($locks->dsn(), timeout: 30.0);
$ini = ['redislock.servers' => $locks->dsn()];
$site = new Site('plain', $ini + phpredis_on($store));
$files = new Site('plain', $ini, workers: 8);

foreach (['phpredis' => $site, 'files' => $files] as $name => $each) {
	$each->query = ['unlocked' => 1];
	check_parity($each, "$name alone");
	$each->query = [];
	check_parity($each, $name);
	check_burst($each, $name);
	check_burst($each, "$name, not strict", ['ini' => ['session.use_strict_mode' => '0']]);
}
check_burst($site, 'verify off', options(verify: false));
check_burst($site, 'below maxWaiters', options(maxWaiters: 30));

// A waiter that kept the file's lock would deadlock with a holder that has yet to read.
$held = $client->lock(session_lock($id = $files->visit()), 100.0);
$held->acquire(30.0);
$waiter = $files->send($id, 'add');
wait_for_waiter($locks, $id);
check(flock(fopen("$files->folder/sess_$id", 'r'), LOCK_EX | LOCK_NB), "a waiter holds no lock of the inner handler");
$held->release();
same('2', $files->reply($waiter)->body, 'and opens that handler again');

// The control: without the lock, these pages do lose an update.
[$finish] = $site->pause($id = $site->visit(), 'add,pause', ['unlocked' => 1]);
$site->get($id, 'add', ['unlocked' => 1]);
same('2', $finish()->body, 'phpredis alone loses an update');

// An inner handler's optional methods.
$id = $site->get(null, 'add', ['recorder' => 1])->cookie;
check(str_starts_with($id, 'own_'), 'the inner handler creates the ids');
same('touched 1', $site->get($id, '', ['recorder' => 1])->body, 'lazy_write reaches it');
same('written 2', $site->get($id, 'add', ['recorder' => 1])->body, 'and so does a change');
$reply = $site->get($site->visit(), 'add', ['recorder' => 1]);
same(['written 1', true], [$reply->body, $reply->cookie !== null], 'it can reject an id that has data');
$trusting = ['recorder' => 1, 'trusting' => 1];
same(null, $site->get('own_' . bin2hex(random_bytes(12)), 'add', $trusting)->cookie, 'and accept one that has none');
[$finish] = $site->pause($id, 'add', ['recorder' => 1, 'broken' => 1, 'linger' => 1]);
wait_until(fn () => !$client->inspect(session_lock($id))['held'], 'its exception frees the lock');
contains('the disk is full', $finish()->body, 'and reaches the page');
$site->errors();

// A subclass of SessionHandler with a store of its own.
$id = $site->get('chosenbythevisitor0123456789', 'add', ['own' => 1])->cookie;
check(!in_array($id, [null, 'chosenbythevisitor0123456789'], true), 'a subclass rejects an id that nobody has issued');
$reply = $site->get($id, 'add', ['own' => 1]);
same(['2', null], [$reply->body, $reply->cookie], 'and keeps a known one');
$reply = $site->get($id, 'add', ['own' => 1, 'broken' => 1]);
$message = 'RuntimeException: The session did not start: SessionHandler@anonymous cannot read it';
same([$message, null], [$reply->body, $reply->cookie], 'its failure is a readable exception, and logs nobody out');
$log = $site->errors();
check(str_contains($log, 'Stack trace') && !str_contains($log, (string) $id), 'and its trace has no id', $log);

// Empty sessions in strict mode.
foreach (['phpredis' => $site, 'files' => $files] as $name => $each) {
	same(null, $each->get($empty = $each->get(null, '')->cookie, '')->cookie, "$name: an empty session keeps its id");
	[$finish] = $each->pause($empty, 'pause,login');
	$waiter = $each->send($empty, 'add');
	if ($name === 'files') {
		$inode = fileinode("$each->folder/sess_$empty");
		$waits = fn () => preg_match("/-> FLOCK .*:$inode /", file_get_contents('/proc/locks')) === 1;
		wait_until($waits, 'a request waits for the file', 60.0);
	} else {
		wait_for_waiter($locks, $empty);
	}
	$finish();
	same(null, $each->reply($waiter)->cookie, "$name: a request behind its login sends no cookie");
	check($each->get($empty, '')->cookie !== null, "$name: and the old id stays dead");
}
$serialize = ['ini' => ['session.serialize_handler' => 'php_serialize']];
same(null, $site->get($site->get(null, '', $serialize)->cookie, '', $serialize)->cookie, 'also with php_serialize');

// What the manual warns of.
same('1 closed', $site->get(null, 'add,destructor')->body, 'the session is saved before destructors run');

// A request that waits behind another.
foreach (['login' => '1', 'logout' => '1', 'clear' => '0'] as $step => $seen) {
	[$finish] = $site->pause($id = $site->visit(), "pause,$step");
	$waiter = $site->send($id, 'add');
	wait_for_waiter($locks, $id);
	$first = $finish();
	$reply = $site->reply($waiter);
	same([(string) ($seen + 1), null], [$reply->body, $reply->cookie], "behind a $step: the data, and no cookie");
	same($step === 'clear' ? '1' : '0', $site->get($id, '')->body, "behind a $step: a destroyed session stays so");
}
[$finish] = $site->pause($id = $site->visit(), 'add,pause');
$reader = $site->send($id, '', ['peek' => 1]);
wait_for_waiter($locks, $id);
same('2', $site->get($site->visit(), 'add')->body, 'another user does not wait');
$finish();
same('2', $site->reply($reader)->body, 'read_and_close waits for the writer');
foreach (['close,pause' => [], 'pause' => ['peek' => 1], 'abort,pause' => []] as $steps => $query) {
	[$finish] = $site->pause($id, $steps, $query);
	same('2', $site->get($id, '', options(wait: 30.0))->body, "$steps: the lock is free before the request ends");
	$finish();
}

// Refusals.
[$finish] = $site->pause($id = $site->visit(), 'add,pause');
$reply = $site->get($id, 'add', options(wait: 0.05, failOpen: true));
contains(BUSY . ': it was still locked after 0.05 s', $reply->body, 'a wait runs out, even with failOpen');
same(null, $reply->cookie, 'and keeps the cookie');
contains('maxWaiters is 0', $site->get($id, 'add', options(maxWaiters: 0))->body, 'nobody may wait');
$waiters = array_map(fn () => $site->send($id, 'add', options(maxWaiters: 3)), range(1, 3));
$permits = fn () => count($client->inspect(session_lock($id) . ':waiters:3')['holders'] ?? []);
wait_until(fn () => $permits() === 3, 'three wait', 60.0);
contains(BUSY . ': it is locked, and maxWaiters is 3', $site->get($id, 'add', options(maxWaiters: 3))->body, 'a 4th');
$finish();
array_map($site->reply(...), $waiters);
same('5', $site->get($id, '')->body, 'those who waited are served');
wait_until(fn () => $permits() === 0, 'the permits are back');
foreach (['ttl' => 0, 'wait' => -1, 'renewFor' => 1, 'maxWaiters' => -1] as $option => $value) {
	contains("ValueError: The $option of", $site->get($id, '', options(...[$option => $value]))->body, "a bad $option");
}
$quorum = new RedisLock\Client([$store->dsn(), $locks->dsn(), shared_dsn()]);
$limited = fn () => new RedisLock\Session\LockingHandler(client: $quorum, maxWaiters: 1);
throws(ValueError::class, $limited, 'a quorum cannot count waiters', 'maxWaiters', 'quorum');
$twice = fn () => new RedisLock\Session\LockingHandler(new RedisLock\Session\LockingHandler(client: $client));
throws(LogicException::class, $twice, 'two decorators', 'would wait for its own lock');

// A lock that is deleted, as by eviction.
[$finish] = $site->pause($id, 'add,pause');
$client->forceRelease(session_lock($id));
$site->get($id, 'add,add');
contains(LOST, $finish()->body, 'a request without its lock says so');
[$finish] = $site->pause($id, 'pause');
$client->forceRelease(session_lock($id));
$site->get($id, 'add');
same(['7', '8'], [$finish()->body, $site->get($id, '')->body], 'one that changed nothing ends well; neither writes');
[$finish] = $site->pause($id, 'add,pause,exit');
$client->forceRelease(session_lock($id));
same(500, $finish()->status, 'at the end of the request, the loss is an error');
$log = $site->errors();
contains('Uncaught ' . LOST, $log, 'which PHP logs');
check(!str_contains($log, $id) && str_contains($log, 'LockingHandler->read('), 'no trace has the id', $log);
foreach (['logout', 'login'] as $step) {
	[$finish, , $go] = $site->pause($id = $site->visit(), "pause,$step");
	$client->forceRelease(session_lock($id));
	[$finishLater] = $site->pause($id, 'add,pause');
	$go();
	wait_for_waiter($locks, $id);
	$finishLater();
	contains('LostException: The session was destroyed', $finish()->body, "a $step without the lock says so");
	same('0', $site->get($id, '')->body, 'and counts, although another request had the session open');
}
$site->errors();

// Only with verify does a save ask Redis.
[$finish] = $site->pause($id = $site->visit(), 'add,pause', options(verify: false));
$client->forceRelease(session_lock($id));
same('2', $finish()->body, 'without verify, a deleted lock goes unnoticed');

// The save outlasts an outage that the lease survives.
$redis = $locks->connect();
[$finish, , $go] = $site->pause($id, 'add,pause');
$redis->must('ACL', 'SETUSER', 'default', '-@scripting');
$go();
wait_until(fn () => $redis->must('ACL', 'LOG') !== [], 'the check has failed', 60.0);
$redis->must('ACL', 'SETUSER', 'default', '+@all');
same(['3', '3'], [$finish()->body, $site->get($id, '')->body], 'a save checks again while its lease lasts');

// A worker that stands still beyond its lease.
foreach ([true, false] as $verify) {
	[$finish, $pid] = $site->pause($id = $site->visit(), 'add,pause', options(ttl: 2.0, verify: $verify));
	send_signal($pid, 'STOP');
	same('3', $site->get($id, 'add,add')->body, 'the next request takes over');
	send_signal($pid, 'CONT');
	contains(LOST, $finish()->body, 'the late one is not interrupted, but refused');
	same('3', $site->get($id, '')->body, 'and has not written');
}

$keys = $redis->must('KEYS', '*');
check($keys !== [] && !str_contains(implode($keys), $id), 'no key has the id');
$lasting = fn (string $key) => !in_array($redis->must('TTL', $key), [-2, ...range(0, 60)], true);
$id = $site->visit();
$redis->must('FLUSHALL');
[$finish] = $site->pause($id, 'pause,login', ['defaults' => 1]);
$waiter = $site->send($id, 'add', ['defaults' => 1]);
wait_for_waiter($locks, $id);
$id = $finish()->cookie;
$site->reply($waiter);
$keys = $redis->must('KEYS', '*');
same([true, []], [$keys !== [], array_filter($keys, $lasting)], 'by default no key lasts longer than a minute');

// The rolling switch: old workers have phpredis's lock, new ones both, and then only ours.
$theirs = [
	'redis.session.locking_enabled' => '1', 'redis.session.lock_retries' => '-1', 'redis.session.lock_expire' => '100',
];
[$old, $both] = [['ini' => $theirs, 'unlocked' => 1], ['ini' => $theirs]];
foreach (['first' => [$old, $both], 'second' => [$both, []]] as $step => $fleet) {
	$id = $site->visit();
	$requests = array_map(fn (int $i) => $site->send($id, 'add,work', $fleet[$i % 2]), range(1, 20));
	array_map($site->reply(...), $requests);
	same('21', $site->get($id, '')->body, "the $step step of a switch loses no update");
}

// One setting in php.ini.
$prepend = ['auto_prepend_file' => dirname(__DIR__) . '/prepend.php'] + $ini + phpredis_on($store);
$legacy = new Site('plain', $prepend, ['unlocked' => 1], workers: 8);
check_burst($legacy, 'auto_prepend_file');
$early = new Site('plain', ['session.auto_start' => '1'] + $prepend, workers: 1);
same(500, $early->get(null, 'add')->status, 'session.auto_start is refused');
contains('turn session.auto_start off, and call session_start()', $early->errors(), 'with the remedy');

$fixed = new Site('plain', ['php_admin_value[session.save_handler]' => 'files'] + $ini, workers: 1);
contains('instead of php_admin_value', $fixed->get(null, 'add')->body, 'a handler that PHP would ignore is refused');

// A reload kills the running requests. The next one waits for one lease, and does not fail.
[, $pid] = $legacy->pause($id = $legacy->visit(), 'add,pause');
send_signal((int) explode(' ', strrchr(file_get_contents("/proc/$pid/stat"), ')'))[2], 'USR2');
wait_until(fn () => !posix_kill($pid, 0), 'the worker has ended');
between(0, 5.0, $client->inspect(session_lock($id))['remaining'] ?? 0, 'after a reload, at most one lease is left');
same('2', $site->get($id, 'add')->body, 'and the user goes on');

// A machine without a server is not in an outage.
$before = $site->get($id, '')->body;
$reply = $site->get($id, 'add', ['ini' => ['redislock.servers' => '']] + options(failOpen: true));
contains('RedisLockError: No Redis server is set', $reply->body, 'without a server, failOpen starts no session');
same([null, $before], [$reply->cookie, $site->get($id, '')->body], 'and the user keeps the session');

// Outages.
$site->errors();
wait_until(fn () => !$client->inspect(session_lock($id))['held'], 'the last request has released');
[$finish] = $site->pause($id, 'add,pause', options(wait: 0.2));
[$finishOpen] = $site->pause($other = $site->visit(), 'add,pause', options(failOpen: true));
$locks->kill();
$quick = ['ini' => ['redislock.retry_for' => '0']];
contains('ConnectionException: The session was not saved', $finish()->body, 'no write without Redis');
same('2', $finishOpen()->body, 'except with failOpen');
$reply = $site->get($id, 'add', $quick);
check(preg_match('/^RedisLock.(Connection|Uncertain)Exception/', $reply->body) === 1, 'nor a start', $reply->body);
same(null, $reply->cookie, 'the user keeps the cookie');
$patient = ['ini' => ['redislock.retry_for' => '3600']] + options(wait: 3600.0, failOpen: true);
same('3', $site->get($id, 'add', $patient)->body, 'with failOpen the session starts, and does not wait for Redis');
contains('continues without a session lock', $site->errors(), 'which is logged');
[$finish] = $site->pause($id, 'pause', $patient);
$site->get($id, 'add', $patient);
same(['3', '4'], [$finish()->body, $site->get($id, '', $patient)->body], 'a reader without a lock undoes no update');
$locks->boot();
$store->kill();
$reply = $site->get($id, 'add');
check(preg_match('/^\w+Exception: /', $reply->body) === 1, 'a store that is down is an exception', $reply->body);
same(null, $reply->cookie, 'and logs nobody out');
finish();
