<?php

declare(strict_types=1);

namespace RedisLock\Session;

use SensitiveParameter;
use SessionHandler;

/**
 * The handler that session.save_handler names. PHP's SessionHandler hides its validateId(), and read() answers alike
 * for an empty session and an unknown id. Strict mode must tell them apart.
 *
 * For `files` this class looks for the file. In other stores an empty session gets a marker: a second record, which
 * expires with it. The session's own data stays as PHP wrote it, for workers without this package.
 *
 * @internal
 */
final class NativeHandler extends SessionHandler
{
	/** No session of an application has this data. */
	private const MARKER = 'redislock:empty|b:1;';

	/**
	 * The value of session.save_handler. It is "user" if a handler written in PHP was set earlier, as by prepend.php.
	 */
	private readonly string $module;

	/** @var array{string, string} the arguments of open() */
	private array $opened = ['', ''];

	/** Where the files are. Null: this is another store, or open_basedir hides them. */
	private ?string $folder = null;

	private int $depth = 0;

	public function __construct()
	{
		$this->module = strtolower((string) ini_get('session.save_handler'));
	}

	public function open(#[SensitiveParameter] string $path, string $name): bool
	{
		$this->opened = [$path, $name];
		// [DEPTH;[MODE;]]FOLDER
		$parts = explode(';', $path === '' ? sys_get_temp_dir() : $path, 3);
		$folder = array_pop($parts);
		$mayBeFiles = in_array($this->module, ['files', 'user'], true) && !str_contains($folder, '://');
		$this->folder = $mayBeFiles && self::isVisible($folder) ? $folder : null;
		$this->depth = (int) ($parts[0] ?? 0);
		return parent::open($path, $name);
	}

	/** @return string|false|null the data; false: a failure; null: there is no such session */
	public function find(#[SensitiveParameter] string $id): string|false|null
	{
		if ($this->folder !== null) {
			// Look for the file before reading, because the read would create it.
			$levels = str_split(substr($id, 0, $this->depth));
			return file_exists(implode('/', [$this->folder, ...$levels, "sess_$id"])) ? parent::read($id) : null;
		}
		$data = parent::read($id);
		if ($data === self::MARKER) {
			// A marker is not a session. A visitor can compute its ID, but nobody has issued that ID.
			return null;
		}
		return $data !== '' ? $data : match ($this->readMarker($id)) {
			false => false,
			'' => null,
			default => '',
		};
	}

	public function write(#[SensitiveParameter] string $id, #[SensitiveParameter] string $data): bool
	{
		// Write the marker first, so that no reader finds the session empty and without its marker.
		if ($data === '' && $this->folder === null && self::isOn('session.use_strict_mode')) {
			parent::write(self::markerId($id), self::MARKER);
		}
		return parent::write($id, $data);
	}

	public function destroy(#[SensitiveParameter] string $id): bool
	{
		$isDestroyed = parent::destroy($id);
		if ($this->folder === null && $this->readMarker($id)) {
			return parent::destroy(self::markerId($id)) && $isDestroyed;
		}
		return $isDestroyed;
	}

	/** Whether a read may take a lock of the store's own. Only phpredis has a setting that shows it. */
	public function mayLock(): bool
	{
		return !in_array($this->module, ['redis', 'rediscluster'], true)
			|| self::isOn('redis.session.locking_enabled');
	}

	public static function isOn(string $setting): bool
	{
		$value = strtolower((string) ini_get($setting));
		return (int) $value !== 0 || in_array($value, ['on', 'yes', 'true'], true);
	}

	private function readMarker(#[SensitiveParameter] string $id): string|false
	{
		// Reopen a store that takes its own locks, because it only keeps track of one lock.
		if ($this->mayLock() && !(parent::close() && parent::open(...$this->opened))) {
			return false;
		}
		return parent::read(self::markerId($id));
	}

	private static function isVisible(string $folder): bool
	{
		// Replace the error handler, because the warning of open_basedir would reach the application's even with an @.
		set_error_handler(static fn (): bool => true);
		$isVisible = is_dir($folder);
		restore_error_handler();
		return $isVisible;
	}

	private static function markerId(#[SensitiveParameter] string $id): string
	{
		return hash('sha256', "redislock:empty:$id");
	}
}
