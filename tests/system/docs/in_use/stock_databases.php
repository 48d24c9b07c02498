<?php

/* The manual's settings for the databases. Blocks::SCENES says what the arguments are. */

declare(strict_types=1);

/** A transaction hangs, and the database must end it, so that the next holder can write the same row. */
function outlast_transaction(Closure $connect, string $database): void
{
	$hung = $connect();
	$hung->exec('CREATE TABLE wallets (cents INT)');
	$hung->exec('INSERT INTO wallets VALUES (0)');
	$hung->beginTransaction();
	$hung->exec('UPDATE wallets SET cents = cents + 1');
	$next = $connect();
	$next->exec('UPDATE wallets SET cents = cents + 10');
	throws(PDOException::class, fn () => @$hung->commit(), "$database: the job that hung cannot commit");
	same(10, $next->query('SELECT cents FROM wallets')->fetchColumn(), "$database: the next holder writes");
}

function idle_postgresql(string $statement): void
{
	$dsn = getenv('REDISLOCK_PGSQL_DSN') ?: throw new RuntimeException('REDISLOCK_PGSQL_DSN is not set');
	$administrator = new PDO($dsn);
	$administrator->exec('CREATE ROLE app LOGIN; CREATE SCHEMA app AUTHORIZATION app');
	$connect = fn () => new PDO("$dsn;user=app;options=-cstatement_timeout=60s");
	$connect()->exec($statement);
	$setting = $connect()->query('SHOW idle_in_transaction_session_timeout')->fetchColumn();
	same('2min', $setting, 'PostgreSQL: a user without privileges can set the timeout');
	$connect()->exec(Stock::change($statement, ['2min' => '3s']));
	outlast_transaction($connect, 'PostgreSQL');
}

function stock_mariadb(string $statement, string $keepalive): void
{
	$machine = new Machine();
	$dir = $machine->dir;
	preg_match('/^SET GLOBAL (.*);/m', $statement, $setting);
	$file = $machine->write('my.cnf', Stock::file('/etc/mysql/mariadb.conf.d/50-server.cnf', [
		'^pid-file .*' => "pid-file = $dir/pid\ndatadir = $dir/data\nsocket = $dir/socket\ntmpdir = $dir",
		'^bind-address .*' => "skip-networking\nuser = " . posix_getpwuid(posix_geteuid())['name'],
		'^\[mariadb\]$' => "[mariadb]\n$setting[1]",
	]) . $keepalive);
	$machine->run("mariadb-install-db --defaults-file=$file --auth-root-authentication-method=normal");
	$machine->start("/usr/sbin/mariadbd --defaults-file=$file");
	wait_until(fn () => str_contains($machine->read('log'), 'ready for connections'), 'MariaDB starts', 90.0, 0.1);
	$connect = fn () => new PDO("mysql:unix_socket=$dir/socket;dbname=test;user=root");
	$names = '@@idle_transaction_timeout, @@tcp_keepalive_time, @@tcp_keepalive_interval, @@tcp_keepalive_probes';
	same([120, 30, 10, 3], $connect()->query("SELECT $names")->fetch(PDO::FETCH_NUM), "MariaDB: the file's settings");
	$connect()->exec(Stock::change($statement, ['120' => '3']));
	outlast_transaction($connect, 'MariaDB');
}
