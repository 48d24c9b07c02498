<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use Closure;
use PDO;
use RedisLock\Pdo\CannotFenceException;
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
	private const OTHER_MODE = 'The rows of an unbuffered result were set aside for another statement on its fenced '
		. 'connection, and cannot be fetched in this way now. Give each column its own name, and fetch all rows as '
		. 'arrays of one kind';

	private readonly SplTempFileObject $file;

	private int $unread = 0;

	/** Whether all rows were added. Otherwise next() throws, so that a failure does not look like the last row. */
	private bool $isComplete = false;

	/** @param int $mode PDO's fetch mode for the rows that are added */
	public function __construct(private readonly int $mode, private readonly int $columnCount)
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

	/** @return mixed the next row in this fetch mode, or false after the last row */
	public function next(int $mode): mixed
	{
		$row = $this->read();
		if ($row === false || $mode === PDO::FETCH_DEFAULT || $mode === $this->mode) {
			return $row;
		}
		$named = $this->mode === PDO::FETCH_ASSOC
			? $row
			: array_filter((array) $row, is_string(...), ARRAY_FILTER_USE_KEY);
		if (count($named) !== $this->columnCount) {
			throw new CannotFenceException(self::OTHER_MODE);
		}
		return match ($mode) {
			PDO::FETCH_ASSOC => $named,
			PDO::FETCH_NUM => array_values($named),
			PDO::FETCH_OBJ => (object) $named,
			PDO::FETCH_COLUMN => reset($named),
			default => throw new CannotFenceException(self::OTHER_MODE),
		};
	}

	/** @return mixed false after the last row */
	public function nextColumn(int $column): mixed
	{
		$row = $this->next(PDO::FETCH_NUM);
		return $row === false ? false : $row[$column];
	}

	/** @return list<mixed> the remaining rows in this fetch mode */
	public function rest(int $mode): array
	{
		$rows = [];
		while ($this->unread > 0 || !$this->isComplete) {
			$rows[] = $this->next($mode);
		}
		return $rows;
	}

	private function read(): mixed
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
		// Safe to unserialize, because add() has written these bytes to our own temporary file.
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
