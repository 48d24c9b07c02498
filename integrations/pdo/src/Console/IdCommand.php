<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Console;

use Closure;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Table\IdText;
use RedisLock\Pdo\Table\RawConnection;
use RedisLock\Pdo\Table\RecordedId;
use RedisLock\Pdo\Table\Unfinished;
use ValueError;

/**
 * The command redislock:once of both frameworks. It changes a row only if that is still as it was shown.
 *
 * @internal
 */
final class IdCommand
{
	public const DESCRIPTION = 'Show the status of a once() ID, clear its "unfinished" flag, or delete it';

	private const SUCCESS = 0;

	private const REFUSED = 1;

	private const INVALID = 2;

	private const RESOLVE = 'Clear the "unfinished" flag? Later calls will skip the callback, '
		. 'so you must complete any missing work yourself.';

	private const FORGET = 'Delete the ID? The next call then runs the callback again, and repeats its writes.';

	/**
	 * @param Closure(string): mixed $print writes a line without interpreting any markup
	 * @param Closure(string): bool $confirm
	 */
	public function __construct(
		private readonly RawConnection $raw,
		private readonly string $connection,
		private readonly ?string $prefix,
		private readonly Closure $print,
		private readonly Closure $confirm,
	) {
	}

	/** @return int the exit status */
	public function run(string $id, bool $resolve, bool $forget): int
	{
		if ($resolve && $forget) {
			return $this->end(self::INVALID, 'Use either --resolve or --forget, not both.');
		}
		try {
			$row = new IdRow($id, null, $this->prefix);
		} catch (ValueError $invalid) {
			return $this->end(self::INVALID, "{$invalid->getMessage()}.");
		}
		$wasInTransaction = $this->raw->pdo()->inTransaction();
		$recorded = $row->read($this->raw);
		$this->show($id, $recorded);
		if (!$resolve && !$forget) {
			return self::SUCCESS;
		}
		if ($recorded === null) {
			return $this->end(self::REFUSED, 'Nothing was changed. Check the ID, the --connection option and, '
				. 'if you have tenants, the current tenant.');
		}
		if ($resolve && $recorded->cause() === null) {
			return self::SUCCESS;
		}
		if ($resolve && $recorded->unfinished === Unfinished::OnlyPrefix) {
			return $this->end(self::REFUSED, 'Nothing was changed. Instead, let your code add a value to this ID.');
		}
		if (!($this->confirm)($resolve ? self::RESOLVE : self::FORGET)) {
			return $this->end(self::REFUSED, 'Nothing was changed. To proceed, answer yes or pass --force.');
		}
		$isDone = $resolve ? $row->resolve($this->raw, $recorded) : $row->forget($this->raw, $recorded);
		if (!$wasInTransaction) {
			$this->raw->dialect->commitImplicit($this->raw->pdo());
		}
		if (!$isDone) {
			return $this->end(self::REFUSED, 'Nothing was changed, because another process modified this ID in the '
				. 'meantime. Run the command again.');
		}
		return $this->end(self::SUCCESS, $resolve ? 'The flag was cleared. The ID is now '
			. 'recorded as complete.' : 'The ID was deleted.');
	}

	private function show(string $id, ?RecordedId $recorded): void
	{
		$subject = 'The ID ' . IdText::quoted($id);
		$place = 'on the connection ' . IdText::quoted($this->connection)
			. ($this->prefix === null ? '' : ' with the prefix ' . IdText::quoted($this->prefix));
		if ($recorded === null) {
			($this->print)("$subject is not recorded $place.");
			return;
		}
		$since = gmdate('Y-m-d H:i:s', intdiv($recorded->time, 1_000_000));
		$writes = $recorded->unfinished === Unfinished::Failed ? 'Unless it was rolled back, the' : 'The';
		($this->print)("$subject is recorded $place (since $since UTC). $writes callback's writes are committed.");
		($this->print)($recorded->cause() === null ? 'It is not flagged as unfinished.' : 'It is flagged '
			. "as unfinished: {$recorded->cause()}.");
	}

	private function end(int $status, string $line): int
	{
		($this->print)($line);
		return $status;
	}
}
