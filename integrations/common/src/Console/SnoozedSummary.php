<?php

declare(strict_types=1);

namespace RedisLock\Common\Console;

use Closure;
use RedisLock\Common\Support\Printable;

/**
 * Adds the snoozed jobs or messages to the output of `ls` and `inspect`. The CLI cannot count them, because they wait
 * in the framework's queues.
 *
 * @internal
 */
final class SnoozedSummary
{
	/**
	 * Matches the options that get no summary, because the output is then for a program, or is not about the
	 * application's locks.
	 */
	private const OTHER_PURPOSE = '/^(-[^-]*[hjps]|--(help|json|prefix|servers|test))/';

	/**
	 * @param string $subject what was counted, and where
	 * @param array<array-key, int> $counts how many are snoozed for each lock's tag. A queue only knows the tags, and
	 *        not the names of the locks
	 * @param Closure(string): string $tag returns the tag for a lock's name
	 * @param array<array-key, string> $problems for each queue that could not be counted, the reason
	 */
	public function __construct(
		private readonly string $subject,
		private readonly array $counts,
		private readonly Closure $tag,
		private readonly array $problems,
	) {
	}

	/** @param list<string> $words the command line */
	public static function belongsTo(array $words): bool
	{
		return in_array(DoctorInput::command($words), ['ls', 'inspect'], true)
			&& preg_grep(self::OTHER_PURPOSE, array_slice($words, 0, array_search('--', $words, true) ?: null)) === [];
	}

	public function countFor(string $name): int
	{
		return $this->counts[($this->tag)($name)] ?? 0;
	}

	/** @return list<string> */
	public function warnings(): array
	{
		$warning = static fn (int|string $queue, string $reason): string =>
			Printable::text("The queue \"$queue\" was not counted: $reason");
		return array_map($warning, array_keys($this->problems), $this->problems);
	}

	/**
	 * @param list<string> $words the command line that the CLI has just run
	 * @param array<string, string> $environment
	 * @return list<string>
	 */
	public function lines(ToolProcess $tool, array $words, #[\SensitiveParameter] array $environment): array
	{
		$lines = [];
		// Remove --waiting, because the CLI would otherwise leave out a lock for which only snoozed work waits.
		$words = array_values(array_diff($words, ['--waiting']));
		foreach ($this->counts === [] ? [] : $tool->records($words, $environment) as $lock) {
			$name = isset($lock['name_base64']) ? base64_decode($lock['name_base64']) : $lock['name'] ?? '';
			if ($this->countFor($name) > 0) {
				$lines[] = sprintf('%6d  %s', $this->countFor($name), Printable::text($name));
			}
		}
		$none = $this->counts === [] ? ': none' : ': only for other locks';
		// Explain in the heading how this work waits, because the CLI has just printed "no waiter" for the same locks.
		$heading = $this->subject . ($lines === [] ? $none : ', which wait without a process:');
		return ['', $heading, ...$lines, ...$this->warnings()];
	}
}
