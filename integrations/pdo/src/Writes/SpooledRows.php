<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use Closure;
use RuntimeException;
use SplTempFileObject;
use stdClass;

/**
 * Rows that are written once and then read once. Beyond 2 MB they go to a temporary file, because a job streams a
 * result that does not fit into its memory.
 *
 * @internal
 */
final class SpooledRows
{
	private readonly SplTempFileObject $file;

	private int $unread = 0;

	/** Whether all rows were added. Otherwise next() throws, so that a failure does not look like the last row. */
	private bool $isComplete = false;

	public function __construct()
	{
		$this->file = new SplTempFileObject();
	}

	/**
	 * @param Closure(): (array<mixed>|object|false) $fetch
	 * @return int the number of rows
	 */
	public function fill(Closure $fetch): int
	{
		while (($row = $fetch()) !== false) {
			$this->add($row);
		}
		$this->file->rewind();
		$this->isComplete = true;
		return $this->unread;
	}

	/** @return mixed false after the last row */
	public function next(): mixed
	{
		if (!$this->isComplete) {
			throw new RuntimeException(
				'The cursor cannot continue, because some of its rows could not be read or buffered',
			);
		}
		if ($this->unread === 0) {
			return false;
		}
		$this->unread--;
		$length = ((array) unpack('J', (string) $this->file->fread(8)))[1];
		[$row, $binary] = unserialize((string) $this->file->fread($length), ['allowed_classes' => [stdClass::class]]);
		if ($binary === []) {
			return $row;
		}
		$columns = array_replace((array) $row, array_map(self::streamOf(...), $binary));
		return is_object($row) ? (object) $columns : $columns;
	}

	/** @param array<mixed>|object $row */
	private function add(array|object $row): void
	{
		// PostgreSQL's driver returns a BYTEA value as a stream, which serialize() would turn into 0.
		$read = static fn (mixed $stream): string => (string) stream_get_contents($stream, offset: 0);
		$bytes = serialize([$row, array_map($read, array_filter((array) $row, is_resource(...)))]);
		$record = pack('J', strlen($bytes)) . $bytes;
		if ($this->file->fwrite($record) !== strlen($record)) {
			throw new RuntimeException('Could not buffer the rows of a cursor in a temporary file. '
				. 'Check the free space in ' . sys_get_temp_dir());
		}
		$this->unread++;
	}

	/** @return resource */
	private static function streamOf(string $bytes): mixed
	{
		$stream = fopen('php://memory', 'r+') ?: throw new RuntimeException('Could not open a stream in memory');
		fwrite($stream, $bytes);
		rewind($stream);
		return $stream;
	}
}
