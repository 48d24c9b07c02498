<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use Closure;
use ValueError;

/**
 * The command redislock:once of both frameworks. It changes a row only if that is still as it was shown.
 *
 * @internal
 */
final class IdCommand
{
	public const DESCRIPTION = 'Show an id of once(), clear its mark, or delete it';

	private const SUCCESS = 0;

	private const REFUSED = 1;

	private const INVALID = 2;

	private const RESOLVE = 'Clear the mark? Later calls then skip the callback, and missing work stays undone.';

	private const FORGET = 'Delete the id? The next call then runs the callback again, and repeats its writes.';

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
			return $this->end(self::INVALID, 'Give --resolve or --forget, not both.');
		}
		try {
			$row = new IdRow($id, null, $this->prefix);
		} catch (ValueError $invalid) {
			return $this->end(self::INVALID, "{$invalid->getMessage()}.");
		}
		$recorded = $row->read($this->raw);
		$this->show($id, $recorded);
		if (!$resolve && !$forget) {
			return self::SUCCESS;
		}
		if ($recorded === null) {
			return $this->end(self::REFUSED, 'Nothing was changed. Check the id, the connection and the tenant.');
		}
		if ($resolve && $recorded->cause() === null) {
			return self::SUCCESS;
		}
		if (!($this->confirm)($resolve ? self::RESOLVE : self::FORGET)) {
			return $this->end(self::REFUSED, 'Nothing was changed. Answer yes, or give --force.');
		}
		$isDone = $resolve ? $row->resolve($this->raw, $recorded) : $row->forget($this->raw, $recorded);
		if (!$isDone) {
			return $this->end(self::REFUSED, 'Another process has changed the id meanwhile. Run the command again.');
		}
		return $this->end(self::SUCCESS, $resolve ? 'The mark is cleared, and the id stays.' : 'The id is deleted.');
	}

	private function show(string $id, ?RecordedId $recorded): void
	{
		$subject = 'The id ' . IdText::quoted($id);
		$place = 'on the connection ' . IdText::quoted($this->connection)
			. ($this->prefix === null ? '' : ' with the prefix ' . IdText::quoted($this->prefix));
		if ($recorded === null) {
			($this->print)("$subject is not recorded $place.");
			return;
		}
		$since = gmdate('Y-m-d H:i:s', intdiv($recorded->time, 1_000_000));
		($this->print)("$subject is recorded $place, since $since UTC. The callback's writes are committed.");
		($this->print)($recorded->cause() === null ? 'It has no mark.' : "It is marked: {$recorded->cause()}.");
	}

	private function end(int $status, string $line): int
	{
		($this->print)($line);
		return $status;
	}
}
