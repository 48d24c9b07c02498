<?php

declare(strict_types=1);

namespace RedisLock\Tool\Redis;

use RedisLock\Tool\Support\ExitCode;

/** Turns a failure of Redis into a message and an exit status. */
final class Failure
{
	public static function message(\Throwable $problem): string
	{
		$message = $problem->getMessage();
		if ($problem instanceof \RedisLock\QuorumException) {
			foreach ($problem->errors as $address => $error) {
				$message .= "\n  $address: " . $error->getMessage();
			}
		}
		if (self::exitCode($problem) !== ExitCode::RIGHTS) {
			return $message;
		}
		// Locks do not need SCAN, so doctor would find nothing wrong.
		return stripos($message, "'scan'") !== false
			? "$message\nGive the Redis user +scan, or put an administrator's DSN into REDISLOCK_ADMIN_SERVERS."
			: "$message\nRun `redislock doctor` to check the Redis user's credentials and permissions.";
	}

	public static function exitCode(\Throwable $problem): int
	{
		if ($problem instanceof \RedisLock\ServerException) {
			$problem = new RespError("$problem->redisCode {$problem->getMessage()}");
		}
		return match (true) {
			$problem instanceof \RedisLock\UncertainException => ExitCode::UNCERTAIN,
			$problem instanceof RespError && $problem->isAboutRights() => ExitCode::RIGHTS,
			default => ExitCode::UNAVAILABLE,
		};
	}
}
