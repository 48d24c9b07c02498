<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

/** One thing that doctor looks at. */
interface Check
{
	/** For the list `fine` in the JSON output. Scripts match this text, so reword it in CheckSummary instead. */
	public function title(): string;

	/** @return iterable<Finding> nothing: all is well */
	public function findings(Patient $patient): iterable;
}
