<?php
declare(strict_types=1);

namespace RedisLock\Tool\Support;

/** One option of a command, as its help and its parser know it. */
final class Option
{
	/**
	 * @param string $name without the dashes
	 * @param string|null $value what its value is called; null: it has none
	 * @param string $help one sentence
	 * @param string|null $short one letter
	 * @param bool $repeat may be given more than once
	 */
	public function __construct(
		public readonly string $name,
		public readonly ?string $value,
		public readonly string $help,
		public readonly ?string $short = null,
		public readonly bool $repeat = false,
	) {
	}

	/** @return list<self> */
	public static function common(): array
	{
		return [
			new self(
				'servers',
				'DSN[,DSN…]',
				'the Redis servers that store the locks: a single server, any cluster node, or all nodes of a quorum',
				's',
			),
			new self(
				'servers-file',
				'FILE',
				'read --servers from a file (- for stdin), which keeps passwords out of the process list',
			),
			new self(
				'admin-servers',
				'DSN[,DSN…]',
				'the same servers as --servers, with a Redis user that is allowed to run SCAN, INFO and CONFIG GET',
			),
			new self('admin-servers-file', 'FILE', 'read --admin-servers from a file (- for stdin)'),
			new self('prefix', 'TEXT', "the Redis key prefix for locks, which must match your application's", 'p'),
			new self('json', null, 'print results as JSON, one value per line', 'j'),
			new self(
				'color',
				'WHEN',
				'when to use colors: always, never or auto (default: auto, which uses them on a terminal unless '
					. 'NO_COLOR is set)',
			),
			new self('help', null, 'show this help', 'h'),
		];
	}
}
