<?php

declare(strict_types=1);

namespace RedisLock\Session;

use LogicException;
use SessionHandlerInterface;
use WeakMap;

/**
 * Notices that another session handler has replaced the LockingHandler, which PHP does not tell the old handler.
 *
 * The extension calls registered() and started(), so we can refuse a session that starts without the lock. On the
 * polyfill, or inside a decorator, we can only refuse the call that makes PHP drop the handler. If no session of a
 * request has had a lock, and none was refused, we log that at its end.
 *
 * @internal
 */
final class Replacement
{
	/** @var WeakMap<SessionHandlerInterface, 'unknown'|'registered'|'prepended'> each LockingHandler, with its role */
	private static WeakMap $handlers;

	/** @var WeakMap<SessionHandlerInterface, true> */
	private static WeakMap $open;

	private static bool $wasRegistered = false;

	/** The name of the last session that had a lock. */
	private static ?string $lockedName = null;

	private static bool $isReported = false;

	/** A long-running server keeps its shutdown functions, so all handlers share one. */
	private static bool $checksAtShutdown = false;

	public static function created(SessionHandlerInterface $handler): void
	{
		self::$handlers ??= new WeakMap();
		self::$open ??= new WeakMap();
		self::$handlers[$handler] = 'unknown';
		// On the command line, a test may create a handler that it never registers.
		if (PHP_SAPI !== 'cli') {
			self::checkAtShutdown();
		}
	}

	/** The application does not know of prepend.php, and may bring a handler that locks. So we only log that. */
	public static function prepended(SessionHandlerInterface $handler): void
	{
		self::$handlers[$handler] = 'prepended';
		self::checkAtShutdown();
	}

	/** The extension calls this after session_set_save_handler() has accepted an object. */
	public static function registered(object $handler): void
	{
		if ($handler instanceof SessionHandlerInterface && isset(self::$handlers[$handler])) {
			self::$handlers[$handler] = 'registered';
			self::$wasRegistered = true;
		}
	}

	public static function opened(SessionHandlerInterface $handler, string $name): void
	{
		self::$open[$handler] = true;
		self::$lockedName = $name;
	}

	public static function closed(SessionHandlerInterface $handler): void
	{
		unset(self::$open[$handler]);
	}

	/**
	 * The extension calls this after session_start() has succeeded.
	 *
	 * @throws LogicException
	 */
	public static function started(): void
	{
		// With read_and_close, the session is closed already, and nothing will be written.
		if (!self::$wasRegistered || count(self::$open) > 0 || session_status() !== PHP_SESSION_ACTIVE) {
			return;
		}
		// A library may keep a second session of its own, and PHP's files have their own lock.
		$isAnother = self::$lockedName !== null && self::$lockedName !== session_name();
		if (!$isAnother && ini_get('session.save_handler') !== 'files') {
			session_abort();
			self::refuse();
		}
	}

	/**
	 * For the handler's destructor, which runs inside the call that replaces it unless a variable keeps it.
	 *
	 * @throws LogicException
	 */
	public static function dropped(SessionHandlerInterface $handler): void
	{
		$callers = array_column(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 3), 'function');
		$isReplaced = in_array('session_set_save_handler', $callers, true);
		if (!$isReplaced || (self::$handlers[$handler] ?? null) !== 'unknown') {
			return;
		}
		foreach (self::$handlers as $other => $role) {
			if ($other !== $handler && $role !== 'prepended') {
				// The new handler may be that one, or a decorator around it.
				return;
			}
		}
		self::refuse();
	}

	/** Call it when a session has started. Logs once if no LockingHandler has ever taken part. */
	public static function report(): void
	{
		if (self::$lockedName === null && !self::$isReported) {
			self::$isReported = true;
			error_log(
				'redislock/session: the application has replaced the session handler, so its sessions have no lock. '
					. "Wrap the application's handler in a LockingHandler, and register only that one",
			);
		}
	}

	private static function refuse(): never
	{
		self::$isReported = true;
		throw new LogicException(
			'redislock/session: another session handler has replaced the LockingHandler, so parallel requests would '
				. 'lose updates. Wrap that handler in a LockingHandler, and register only that one. If it has a lock '
				. 'of its own, remove the LockingHandler instead',
		);
	}

	private static function checkAtShutdown(): void
	{
		if (self::$checksAtShutdown || !function_exists('register_shutdown_function')) {
			return;
		}
		self::$checksAtShutdown = true;
		register_shutdown_function(static function (): void {
			// PHP defines SID when a session starts. Symfony sets $_SESSION and the ID even if it starts none.
			if (defined('SID') && isset($_SESSION) && session_id() !== '') {
				self::report();
			}
		});
	}
}
