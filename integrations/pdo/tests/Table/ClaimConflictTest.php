<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Table;

use RedisLock\Pdo\Tests\Support\StoryTestCase;

/** A claim is repeated after a conflict, but neither forever nor after another error. A trigger causes the errors. */
final class ClaimConflictTest extends StoryTestCase
{
	protected static function stories(): iterable
	{
		foreach (['read', 'FenceGuard claims'] as $claim) {
			yield "$claim after two conflicts" => [...self::failing(2, '40001'), $claim, 'predecessor => rejected'];
			yield "$claim while conflicts go on" => [...self::failing(11, '40001'), "$claim => fails", 'job ends'];
			yield "$claim after another error" => [...self::failing(1, '53100'), "$claim => fails", $claim];
		}
	}

	private static function failing(int $times, string $code): array
	{
		return ['pgsql', <<<SQL
			other: CREATE SCHEMA east;
			CREATE SEQUENCE east.attempts;
			CREATE FUNCTION east.fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
				IF nextval('east.attempts') <= $times THEN RAISE SQLSTATE '$code'; END IF;
				RETURN NEW;
			END $$;
			CREATE TRIGGER fail BEFORE INSERT ON redislock_fences FOR EACH ROW EXECUTE FUNCTION east.fail()
			SQL];
	}
}
