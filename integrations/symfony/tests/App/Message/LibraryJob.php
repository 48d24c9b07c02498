<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\App\Message;

final class LibraryJob
{
	/**
	 * @param list<string> $steps methods of Libraries
	 * @param float|null $loseAfter loses its lock after these seconds, and repeats the steps until it is stopped
	 */
	public function __construct(
		public string $label,
		public array $steps,
		public ?float $loseAfter = null,
		public bool $swallow = false,
	) {
	}
}
