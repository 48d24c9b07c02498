<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use RedisLock\Common\Support\Host;

/** @internal The prefix of the rows in the fence table. */
final class Prefix
{
	/**
	 * @param bool $byPrefix each prefix has its own rows
	 * @param string|list<string>|null $dsn with $prefix, as in ClientFactory::create()
	 */
	public function __construct(
		private readonly bool $byPrefix,
		#[\SensitiveParameter] private readonly string|array|null $dsn = null,
		private readonly ?string $prefix = null,
	) {
	}

	public function get(): ?string
	{
		if (!$this->byPrefix) {
			return null;
		}
		$dsn = implode(',', (array) $this->dsn);
		$prefix = $this->prefix
			?? (in_array($dsn, ['', 'in-memory'], true) ? null : Dsn::parse($dsn)->prefix())
			// The polyfill registers no settings, and has the extension's default.
			?? (extension_loaded('redislock') ? ini_get('redislock.prefix') : Host::configured('redislock.prefix'));
		return is_string($prefix) ? $prefix : 'redislock:';
	}
}
