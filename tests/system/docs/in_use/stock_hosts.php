<?php

/* The manual's blocks for the machines that run PHP. Blocks::SCENES says what the arguments are. */

declare(strict_types=1);

/** systemd only checks the unit, because a test cannot start a service manager. */
function systemd_unit(string $unit): void
{
	$machine = new Machine();
	$said = $machine->run('systemd-analyze verify ' . $machine->write('worker.service', $unit));
	// An unknown key or a bad value is only a warning.
	check(!str_contains($said, 'worker.service'), 'systemd accepts every line of the unit', $said);
}

function stock_supervisor(string $program): void
{
	$machine = new Machine();
	$dir = $machine->dir;
	// Its first run exits with 0, and its second has a job that outlasts the ten seconds of Supervisor's default.
	$worker = $machine->write('worker.php', <<<'PHP'
		<?php
		$note = fn (string $word) => file_put_contents(__DIR__ . '/notes', "$word ", FILE_APPEND);
		if (!is_file(__DIR__ . '/notes')) {
			$note('exit');
			exit(0);
		}
		pcntl_sigprocmask(SIG_BLOCK, [SIGTERM]);
		$note('start');
		pcntl_sigtimedwait([SIGTERM], seconds: 120);
		sleep(12);
		$note('finished');
		PHP);
	$machine->write('conf.d/worker.conf', Stock::change($program, [
		'/srv/app/worker.php' => $worker,
		'www-data' => posix_getpwuid(posix_geteuid())['name'],
	]));
	$file = $machine->write('supervisord.conf', Stock::file('/etc/supervisor/supervisord.conf', [
		'/var/run|/var/log/supervisor|/etc/supervisor' => $dir,
	]));
	$modules = Stock::path('/usr/lib/python3/dist-packages');
	$python = "env PATH=$dir/bin:/usr/bin:/bin PYTHONPATH=$modules python3 -m";
	$machine->start("$python supervisor.supervisord --nodaemon -c $file");
	wait_until(fn () => $machine->read('notes') === 'exit start ', 'Supervisor restarts the worker', 90.0, 0.1);
	$machine->run("$python supervisor.supervisorctl -c $file stop worker");
	same('exit start finished ', $machine->read('notes'), 'Supervisor lets the worker finish its job');
}

function stock_fpm(string $timeout, string $ini): void
{
	$machine = new Machine();
	$machine->configure($ini);
	$dir = $machine->dir;
	$etc = '/etc/php/' . Stock::PHP . '/fpm';
	$configure = function (string $folder) use ($machine, $dir, $etc, $timeout): string {
		$machine->write('pool.d/www.conf', Stock::file("$etc/pool.d/www.conf", [
			'^listen = .*' => "listen = $folder/fpm.sock",
			'^(listen\.)?(user|owner|group) = .*' => '',
		]));
		$paths = ['^pid = .*' => "pid = $dir/pid", '^error_log = .*' => "error_log = $dir/log", $etc => $dir];
		return Stock::file("$etc/php-fpm.conf", $paths) . $timeout;
	};
	// The request goes on for two seconds after the reload has begun.
	$request = <<<PHP
		touch('$dir/running');
		wait_until(fn () => str_contains(file_get_contents('$dir/log'), 'Reloading'), 'FPM reloads');
		for (\$end = microtime(true) + 2; microtime(true) < \$end; usleep(10_000));
		echo ini_get('redislock.timeout');
		PHP;
	$options = getenv('TEST_PHP_EXTRA_ARGS') . " -c $dir/php.ini";
	$fpm = new Fpm($request, options: $options, configure: $configure);
	$running = $fpm->send([]);
	wait_until(fn () => is_file("$dir/running"), 'the request runs');
	send_signal((int) $machine->read('pid'), 'USR2');
	same('1', $fpm->answer($running), "a request outlasts a reload, and has the web server's timeout");
}

function stock_prometheus(string $ini): void
{
	$server = Stock::redis();
	$machine = new Machine();
	$machine->configure("redislock.servers = \"{$server->tcpDsn()}\"\n$ini");
	$code = '(new RedisLock("invoice:7"))->synchronized(fn () => 1); echo RedisLock::metrics();';
	$promtool = escapeshellarg(getenv('TEST_PROMTOOL'));
	$machine->run("php -r '$code' >metrics; $promtool check metrics <metrics");
	check(str_contains($machine->read('metrics'), 'group="invoice"'), 'the metrics have groups');
	$rules = "rule_files:\n  - " . ROOT . '/ops/redislock.rules.yml';
	$machine->write('prometheus.yml', Stock::file('/etc/prometheus/prometheus.yml', ['^rule_files:' => $rules]));
	$said = $machine->run("$promtool check config prometheus.yml");
	check(preg_match('/SUCCESS: [1-9]\d* rules found/', $said) === 1, 'Prometheus loads the rules', $said);
}

function upgraded_extension(string $commands): void
{
	$machine = new Machine();
	$dir = $machine->dir;
	$commands = Stock::change($commands, ['sudo ' => '', '(?<=[ =])/(?=usr|etc)' => "$dir/"]);
	$ini = 'etc/php/' . Stock::PHP . '/mods-available/redislock.ini';
	$machine->write($ini, $old = "extension=redislock.so\nredislock.prefix = \"shop:\"\n");
	$machine->run('rm bin/php; mkdir -p usr/local/{bin,lib}; cp -R ' . escapeshellarg(ROOT) . '/{bin,tool} usr/');
	$pack = 'cd usr; zip -qr ../php_redislock-1.zip bin tool redislock.so; cd ..';

	$machine->write('usr/redislock.so', 'built for another system');
	throws(RuntimeException::class, fn () => $machine->run("$pack\n$commands"), 'a broken binary', '--ri');
	same($old, $machine->read($ini), 'a binary that PHP cannot load changes nothing');

	preg_match('~/\S*/redislock\.so~', file_get_contents('/proc/self/maps'), $loaded);
	copy($loaded[0], "$dir/usr/redislock.so");
	$machine->run("rm -r usr/local/lib/*; $pack\n$commands");
	$php = "php -n -c $ini";
	$said = $machine->run("$php --ri redislock; $php usr/local/bin/redislock --version");
	check(str_contains($said, 'shop:') && str_contains($said, phpversion('redislock')), 'the new binary', $said);
}

/** The application stands in for Laravel and the extension, so that Composer downloads nothing. */
function upgraded_packages(string $constraints, string $update, string $removal): void
{
	$releases = file(ROOT . '/tests/system/compatibility/releases', FILE_IGNORE_NEW_LINES);
	[$release, $commit] = explode(' ', end($releases));
	$machine = new Machine();
	$archives = ['type' => 'artifact', 'url' => 'packages/redislock'];
	$machine->write('app/composer.json', json_encode([
		'require' => ['redislock/laravel' => "^$release"],
		'require-dev' => ['redislock/polyfill' => "^$release"],
		'replace' => ['laravel/framework' => '12.0.0'],
		'repositories' => ['packagist.org' => false, 'redislock' => $archives],
		'config' => ['lock' => true, 'platform' => ['ext-redislock' => $release]],
	]));
	symlink(ROOT, "$machine->dir/redislock");
	// Composer needs the extensions of the machine's own PHP.
	unlink("$machine->dir/bin/php");
	$settings = 'COMPOSER_HOME=$PWD/home COMPOSER_ALLOW_SUPERUSER=1 COMPOSER_DISABLE_NETWORK=1';
	$run = fn (string $commands) => $machine->run("export $settings; cd app\n$commands");
	$versions = function () use ($machine): array {
		$lock = json_decode($machine->read('app/composer.lock'), true);
		$all = array_column([...$lock['packages'], ...$lock['packages-dev']], 'version');
		return array_values(array_unique(preg_replace('/-.*/', '', $all)));
	};
	$run("../redislock/scripts/composer-packages --zip-only --commit $commit packages/redislock; composer update");
	same([$release], $versions(), 'the packages of the last release');
	$run($constraints . $update);
	same([phpversion('redislock')], $versions(), 'all packages are upgraded together');
	$run('composer remove redislock/laravel; composer remove --dev redislock/polyfill');
	$run("{$removal}composer validate --no-check-publish");
	same([], $versions(), 'no package is left');
}
