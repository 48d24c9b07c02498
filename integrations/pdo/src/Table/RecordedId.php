<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Table;

/**
 * What the fence table held about an id when it was read.
 *
 * @internal
 */
final class RecordedId
{
	/**
	 * A flag in the "checks" column, which says that the callback wrote and then called release(). Jobs that poll or
	 * work in pages do that. Unlike an Unfinished flag, it does not make a later call fail. This is stored data, which
	 * is read but no longer written.
	 */
	private const RELEASED_AFTER_WRITE = -4;

	/** The flag that makes a later call fail, if the ID has one. */
	public readonly ?Unfinished $unfinished;

	/** @param int $time microseconds since 1970 */
	public function __construct(public readonly int $time, public readonly int $checks, bool $isOnlyPrefix)
	{
		$this->unfinished = $isOnlyPrefix ? Unfinished::OnlyPrefix : Unfinished::tryFrom($checks);
	}

	/** Explains why the ID has a flag of any kind, or returns null if it has none. */
	public function cause(): ?string
	{
		return $this->unfinished === null && $this->checks === self::RELEASED_AFTER_WRITE
			? 'an earlier attempt wrote to the database and called release() in the callback, '
				. 'so the callback may have stopped halfway. '
				. 'This flag does not make any later call fail. To avoid it, call release() after once()'
			: $this->unfinished?->cause();
	}
}
