<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Table;

/**
 * The flag of an ID that was committed although its work may be unfinished. This is stored data. It replaces the nonce
 * in the "checks" column. The value -4 is taken by RecordedId.
 *
 * The Laravel package sets the flag if the callback releases or fails its job, if work that the callback has scheduled
 * for after the commit throws, or if an exception in the callback becomes a response. The package also sets the flag if
 * the callback throws after a write on another connection, because that write stays, and a retry would repeat it.
 *
 * @internal
 */
enum Unfinished: int
{
	case Released = -1;
	case Failed = -2;
	case AfterCommit = -3;

	/**
	 * The ID lacks a value after its prefix, as in "payment:". This flag is derived from the ID, and never stored. The
	 * first call with such an ID is allowed, because refusing it could make a retry repeat a payment.
	 */
	case OnlyPrefix = PHP_INT_MIN + 1;

	public const STORED = [self::Released, self::Failed, self::AfterCommit];

	public function cause(): string
	{
		$rollBack = 'That call does not roll back the transaction, so the ID was recorded. '
			. 'Make the call outside of once(), or throw an exception to roll back';
		return match ($this) {
			self::OnlyPrefix => 'it is only a prefix, so a value is probably missing, and other work has recorded it',
			self::Released => "an earlier attempt called release() in the callback. $rollBack",
			self::Failed => 'an earlier attempt has failed in one of three ways, which its log shows. '
				. "(1) It called fail() in the callback. $rollBack. "
				. '(2) Laravel turned an exception in the callback into a response. To roll such a request back, end '
				. 'the callback with abort_unless($response->isSuccessful(), $response). '
				. '(3) It was rolled back after a write on another connection. Give such a write its own once() there, '
				. 'or wrap it in Unfenced::run() if it is safe to repeat',
			self::AfterCommit => 'an earlier attempt committed, and then its after-commit work threw an exception. A '
				. 'retry does not repeat that work. Dispatch follow-up jobs after once(), '
				. 'whether it runs the callback or skips it',
		};
	}
}
