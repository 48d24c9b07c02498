<?php
/* A page without a framework. It prints the session's counter, or the exception. */
declare(strict_types=1);

use RedisLock\Session\LockingHandler;

require __DIR__ . '/action.php';
if (!extension_loaded('redislock')) {
	require __DIR__ . '/../polyfill.inc';
}

/** A handler with the optional methods, which tells what it is asked. */
final class Recorder extends SessionHandler implements SessionUpdateTimestampHandlerInterface
{
	// phpcs:ignore PSR1.Methods.CamelCapsMethodName -- PHP's name
	public function create_sid(): string
	{
		return 'own_' . bin2hex(random_bytes(12));
	}

	public function validateId(string $id): bool
	{
		return str_starts_with($id, 'own_') && (isset($_GET['trusting']) || parent::read($id) !== '');
	}

	public function updateTimestamp(string $id, string $data): bool
	{
		echo 'touched ';
		return true;
	}

	public function write(string $id, string $data): bool
	{
		echo 'written ';
		return isset($_GET['broken']) ? throw new DomainException('the disk is full') : parent::write($id, $data);
	}
}

/** A subclass that stores the sessions itself. Since PHP 8.6 it inherits a validateId() that accepts every id. */
function own_storage(): SessionHandler
{
	return new class extends SessionHandler {
		public function open(string $path, string $name): bool
		{
			return true;
		}

		public function close(): bool
		{
			return true;
		}

		public function read(string $id): string|false
		{
			return isset($_GET['broken']) ? false : (string) @file_get_contents(getenv('SITE') . "/own_$id");
		}

		public function write(string $id, string $data): bool
		{
			return file_put_contents(getenv('SITE') . "/own_$id", $data) !== false;
		}
	};
}

foreach ($_GET['ini'] ?? [] as $name => $value) {
	ini_set($name, $value);
}
try {
	$options = json_decode($_GET['options'] ?? '{}', true) + ['ttl' => 60.0, 'wait' => 100.0];
	$inner = isset($_GET['recorder']) ? new Recorder() : (isset($_GET['own']) ? own_storage() : new SessionHandler());
	if (!isset($_GET['unlocked'])) {
		$handler = isset($_GET['defaults']) ? new LockingHandler() : new LockingHandler($inner, ...$options);
		session_set_save_handler($handler);
	}
	if (!session_start(['read_and_close' => isset($_GET['peek'])])) {
		throw new RuntimeException('session_start() failed');
	}
	run_steps([
		'add' => static fn () => $_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1,
		'clear' => session_unset(...),
		'login' => static fn () => session_regenerate_id(true),
		'rotate' => static fn () => session_regenerate_id(false),
		'logout' => session_destroy(...),
		'reset' => session_reset(...),
		'create-id' => static fn () => session_create_id() ?: throw new RuntimeException('no id'),
		'abort' => session_abort(...),
		'close' => session_write_close(...),
		'start' => static fn () => session_start(),
		'exit' => static fn () => exit(),
		'fatal' => static fn () => str_repeat('x', 1 << 40),
		'destructor' => static fn () => $GLOBALS['late'] = new class {
			public function __destruct()
			{
				echo session_status() === PHP_SESSION_ACTIVE ? ' open' : ' closed';
			}
		},
	]);
	if (!in_array('destructor', explode(',', $_GET['steps']), true)) {
		session_write_close();
	}
	echo $_SESSION['n'] ?? 0;
} catch (Exception | ValueError | RedisLock\RedisLockError $thrown) {
	echo $thrown::class, ': ', $thrown->getMessage();
	error_log((string) $thrown);
	// A worker that lives on must not keep the lock.
	if (isset($_GET['linger']) && ($_GET['steps'] = 'pause')) {
		run_steps([]);
	}
}
