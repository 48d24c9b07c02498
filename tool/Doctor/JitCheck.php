<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

/** Says when PHP's JIT turns interruption off although the settings ask for it. */
final class JitCheck implements Check
{
	public function title(): string
	{
		return 'the JIT does not override redislock.interrupt';
	}

	/** @return iterable<Finding> */
	public function findings(Patient $patient): iterable
	{
		// The @ hides the warning that opcache.restrict_api causes.
		$opcache = function_exists('opcache_get_status') ? @opcache_get_status(false) : false;
		if (($opcache['jit']['on'] ?? false) && ini_get('redislock.interrupt')) {
			yield Finding::hint(
				'jit',
				null,
				'redislock.interrupt has no effect while opcache.jit is enabled, so a job that loses its lock keeps '
					. 'running until the lock is next checked, for example by assertHeld()',
				'Call assertHeld() in long loops, or turn the JIT off with opcache.jit=disable. To silence this hint, '
					. 'set redislock.interrupt=0 only where the JIT is on, because processes without the JIT would no '
					. 'longer be interrupted either.',
			);
		}
	}
}
