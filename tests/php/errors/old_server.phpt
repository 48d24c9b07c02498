--TEST--
Redis 5 is refused with its version; errors of Redis 6 keep their codes, and its script replication does not matter
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/fault_proxy.inc';
require __DIR__ . '/../include/scripted_lock.inc';

$server = RedisServer::start(redis_is_before('7.0') ? ['lua-replicate-commands' => 'no'] : []);
$redis = $server->connect();
$client = $server->client(prefix(), timeout: 30.0);
foreach ([$client->lock('job', 600.0), $client->semaphore('pool', 2, 600.0)] as $lock) {
	same([true, true, true], [$lock->acquire() > 0, $lock->renew(), $lock->release()], "$lock->name works");
}

// The real scripts see the Lua API of Redis 5, and an INFO with this version.
$runAs = function (string $version, string $script) use ($redis): mixed {
	$disguise = <<<LUA
		local real = redis
		local redis = {call = real.call, error_reply = real.error_reply, replicate_commands = real.replicate_commands}
		function redis.pcall(name, ...)
			return name == 'INFO' and '# Server\\r\\nredis_version:$version\\r\\nos:Linux' or real.pcall(name, ...)
		end

		LUA;
	return $redis->command('EVAL', $disguise . ScriptedLock::source("$script.lua"), 2, 'lock', 'fence', 'token', 60000);
};
$refusal = 'ERR this server is Redis 5.0.14, and redislock needs Redis 6.0 or newer';
foreach (['acquire', 'attach', 'inspect', 'permit_acquire', 'quorum_acquire', 'quorum_node'] as $script) {
	same($refusal, $runAs('5.0.14', $script)->message, $script);
}
same(0, $redis->must('EXISTS', 'lock', 'fence'), 'nothing was written');
same($runAs('7.4.0', 'acquire'), $redis->must('GET', 'fence'), 'another implementation with a small API grants');

$proxy = FaultProxy::before($server);
$raised = 'ERR Error running script (call to f_0123): @user_script:9:';
$answers = [
	$refusal => $refusal,
	'@user_script: 9: -OOM command not allowed.  ' => 'OOM command not allowed.',
	"$raised @user_script: 9: -READONLY You can't write.   " => "READONLY You can't write.",
	"$raised WRONGTYPE Operation against a key " => 'WRONGTYPE Operation against a key',
	'@user_script: 9: Unknown Redis command' => 'ERR Unknown Redis command',
];
foreach ($answers as $answer => $text) {
	$proxy->clear();
	$proxy->onCommand('acquire', 'answer', times: 0, bytes: "-$answer\r\n");
	$acquire = fn () => $proxy->client(timeout: 30.0)->lock('job')->acquire();
	$error = server_error(strtok($text, ' '), $acquire, $answer);
	check(str_ends_with($error->getMessage(), ": $text"), 'the message', message: $error->getMessage());
}
done();
--EXPECT--
25 checks passed
