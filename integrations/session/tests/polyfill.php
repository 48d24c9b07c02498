<?php
/* The decorator on redislock/polyfill. */
declare(strict_types=1);

require __DIR__ . '/site.inc';
require __DIR__ . '/polyfill.inc';

same(false, extension_loaded('redislock'), 'the extension is absent');
$server = RedisServer::start(tcp: true);
$client = new RedisLock\Client($server->dsn(), timeout: 30.0);
$site = new Site('plain', ['redislock.servers' => $server->dsn()] + phpredis_on($server));
check_burst($site, 'polyfill');
check_burst($site, 'polyfill, maxWaiters', ['options' => '{"maxWaiters": 30}']);

[$finish] = $site->pause($id = $site->visit(), 'add,pause', ['defaults' => 1]);
between(5.1, 36.0, $client->inspect(session_lock($id))['remaining'], 'without renewal, the lease is about 30 s');
contains('SessionBusyException', $site->get($id, 'add', ['options' => '{"wait": 0.05}'])->body, 'a wait runs out');
$client->forceRelease(session_lock($id));
contains('LostException', $finish()->body, 'a lost lock is noticed');

// Another session: the flag of the wait that ran out stays for 2.5 s, and would pass for the next waiter's.
[$finish] = $site->pause($id = $site->visit(), 'pause,login');
$waiter = $site->send($id, 'add');
wait_for_waiter($server, $id);
$finish();
$reply = $site->reply($waiter);
same(['2', null, '0'], [$reply->body, $reply->cookie, $site->get($id, '')->body], 'a request waits behind a login');

// Unlike the extension, phpredis and Predis pass control characters on.
$nowhere = ['redislock.servers' => "unix://$server->dir/no\e[2Jbody"];
$site = new Site('plain', $nowhere + phpredis_on($server), ['options' => '{"failOpen": true}'], workers: 1);
$id = $site->visit();
$log = $site->errors();
contains('no?[2Jbody', $log, 'the log has the cause of an outage');
check(!str_contains($log, "\e") && !str_contains($log, $id), 'without an escape or the session id', log: $log);
finish();
