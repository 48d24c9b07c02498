<?php

/* One function for each procedure. Each gets its name for the report, and the section to follow. */

declare(strict_types=1);

const SNAPSHOTS = ['save' => ['3600', '1']];

/** The ways in which a page tells its reader to wait for the first append-only file. */
const WAIT_FOR_FILE = '/Wait until|Once `INFO persistence` shows/';

function persistence(string $scene, Section $section): void
{
	$system = new System($scene, SNAPSHOTS);
	$system->follow($section, [WAIT_FOR_FILE => $system->waitForFiles(...)], 'appendonly');
	if ($system->restart()) {
		$system->failOver();
		$system->expectSetting('appendonly', 'yes');
	}
}

function eviction(string $scene, Section $section): void
{
	// With this policy, the cache's entries are evicted before the lock, which lives longer.
	$system = new System($scene, SNAPSHOTS + ['maxmemory' => '12mb', 'maxmemory-policy' => 'volatile-ttl']);
	$hasCache = true;
	$fillCache = function () use ($system, &$hasCache): void {
		$redis = $system->watched->master()->connect();
		for ($page = 0; $hasCache && $page < 4000; $page++) {
			$redis->command('SET', uniqid('page:'), str_repeat('x', 4000), 'EX', 600);
		}
	};
	$fillCache();
	$system->follow($section, [
		WAIT_FOR_FILE => $system->waitForFiles(...),
		'/first \[?move (any|the) cache/' => function () use (&$hasCache): void {
			$hasCache = false;
		},
		'/[Dd]elete the keys/' => function () use ($system): void {
			$redis = $system->watched->master()->connect();
			$redis->must('DEL', ...$redis->must('KEYS', 'page:*'));
		},
	], 'maxmemory-policy');
	if ($system->restart()) {
		$fillCache();
		$system->application->serve('once the cache has grown');
		$system->failOver();
		$system->expectSetting('maxmemory-policy', 'noeviction');
	}
}

function replicas(string $scene, Section $section): void
{
	$system = new System($scene, SNAPSHOTS);
	$spare = $system->watched->servers[2];
	$spare->kill();
	$steps = ['/give each master two replicas/' => $system->watched->heal(...)];
	$system->follow($section, $steps, 'min-replicas-to-write');
	if ($system->restart()) {
		$system->failOver();
		$system->expectSetting('min-replicas-to-write', '1');
	}
}

function password(string $scene, Section $section): void
{
	$system = new System($scene, SNAPSHOTS);
	$deploy = function (string $password) use ($system): void {
		foreach ($system->watched->servers as $server) {
			$server->password = $password;
		}
		$system->application->login = [$password];
		$system->application->deploy($system->watched->dsn(":$password"));
	};
	foreach ($system->watched->servers as $server) {
		$redis = $server->connect();
		$redis->must('CONFIG', 'SET', 'masterauth', 'old');
		$redis->must('CONFIG', 'SET', 'requirepass', 'old');
		$redis->must('CONFIG', 'REWRITE');
	}
	foreach ($system->watched->sentinels as $sentinel) {
		$sentinel->connect()->must('SENTINEL', 'SET', Watched::NAME, 'auth-pass', 'old');
	}
	$deploy('old');

	$system->follow($section, ['/Deploy/' => fn () => $deploy('new')]);
	if ($system->restart()) {
		$system->failOver();
		$answer = $system->watched->master()->connect()->command('AUTH', 'old');
		check($answer instanceof RespError, "$scene: the old password still works");
	}
}

function first_password(string $scene, Section $section): void
{
	$system = new System($scene, SNAPSHOTS);
	$onServers = function (string ...$settings) use ($system): void {
		foreach ($system->watched->servers as $server) {
			$server->connect()->must('CONFIG', 'SET', ...$settings);
		}
	};
	$system->follow($section, [
		'/Let all clients/' => function () use ($system): void {
			$system->application->login = ['app', 'PASSWORD'];
			$system->application->deploy($system->watched->dsn('app:PASSWORD'));
		},
		'/`masteruser` and `masterauth`/' => fn () => $onServers('masteruser', 'app', 'masterauth', 'PASSWORD'),
		'/`auth-user` and `auth-pass`/' => function () use ($system): void {
			foreach ($system->watched->sentinels as $sentinel) {
				$login = ['auth-user', 'app', 'auth-pass', 'PASSWORD'];
				$sentinel->connect()->must('SENTINEL', 'SET', Watched::NAME, ...$login);
			}
		},
		'/Set `requirepass`/' => function () use ($system, $onServers): void {
			$onServers('requirepass', 'other');
			foreach ($system->watched->servers as $server) {
				$server->password = 'other';
			}
		},
	]);
	if ($system->restart()) {
		$system->failOver();
	}
}

function acl_user(string $scene, Section $section): void
{
	$system = new System($scene, SNAPSHOTS + ['user' => ['app', 'on', '>secret', '~*', '+@all']]);
	$system->application->login = ['app', 'secret'];
	$system->follow($section);
	preg_match('/`ACL SETUSER (\S+) on >(\S+)/', $section->text, $user);
	$system->application->deploy($system->watched->dsn("$user[1]:$user[2]"));
	if ($system->restart()) {
		$system->failOver();
	}
}

function move(string $scene, Section $section): void
{
	$options = ['appendonly' => 'yes', 'repl-diskless-sync-delay' => '0'];
	$old = RedisServer::start($options, tcp: true, file: true);
	$new = RedisServer::start($options, tcp: true, file: true);
	// A link to the socket stands in for the host name.
	$name = "$new->dir/name.sock";
	symlink($old->socket, $name);
	$application = new Application($scene, fn () => readlink($name) === $old->socket ? $old : $new, "unix://$name");
	$application->serve('at first');

	$section->follow(fn (array $words) => $new->connect()->must(...$words), [
		'/Make it a replica/' => function () use ($old, $new, $application): void {
			$new->addToFile("replicaof 127.0.0.1 $old->port");
			$new->restart();
			wait_until(fn () => is_replicated($new->connect()), 'the new server is a replica');
			$application->serve('beside the new server');
		},
		'/Shut down the old server/' => $old->shutDown(...),
		'/point the host name at it/' => function () use ($name, $new): void {
			unlink($name);
			symlink($new->socket, $name);
		},
	]);
	$application->verify('after the move');
	wait_until(fn () => System::hasWrittenItsFile($new), 'the append-only file is written');
	$new->shutDown();
	$new->boot();
	$application->verify('after a restart');
}

function breaking_a_lock(string $scene, Section $section): void
{
	$system = new System($scene, SNAPSHOTS);
	$dsn = $system->watched->dsn();
	$client = new RedisLock\Client($dsn, timeout: 10.0);
	foreach (['the lock stays' => false, 'the next job takes over' => true] as $case => $expires) {
		$holder = new Worker(<<<'PHP'
			$lock = (new RedisLock\Client($argument, timeout: 10.0))->lock('invoice:17', 3600.0, label: 'stuck');
			tell($lock->acquire(30.0));
			hear();
			PHP, $dsn);
		$holder->hear();
		$next = $client->lock('invoice:17', 3600.0);
		$token = 'unknown';
		$run = function (array $words) use ($dsn, &$token): void {
			$arguments = array_map(escapeshellarg(...), str_replace('TOKEN', $token, array_slice($words, 1)));
			$tool = php_command(['redislock.servers' => $dsn]) . ' ' . escapeshellarg(ROOT . '/bin/redislock');
			// Some of the manual's lines go on with "|| echo".
			$said = (string) shell_exec("$tool " . explode(" '||'", implode(' ', $arguments))[0] . ' 2>&1');
			if (preg_match('/^token +(\S+)/m', $said, $shown)) {
				$token = $shown[1];
			}
		};
		$stop = function () use ($system, $holder, $next, $expires): void {
			$holder->signal('KILL');
			if ($expires) {
				$system->watched->master()->connect()->must('PEXPIRE', 'redislock:invoice:17', 1);
				$next->acquire(30.0);
			}
		};
		$section->follow($run, ["/Stop the holder's process/" => $stop]);
		$hasLock = $expires ? $next->renew() : $next->acquire() !== null;
		check($hasLock, "$scene: if $case, the next job " . ($expires ? 'loses' : 'does not get') . ' the lock');
		$client->forceRelease('invoice:17');
	}
	$system->restart();
}
