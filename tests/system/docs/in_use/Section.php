<?php

declare(strict_types=1);

/** A section of the manual, which is followed as a reader would follow it. */
final class Section
{
	private const COMMAND = '/^(?:redis-cli )?((?:CONFIG|ACL|SENTINEL|REPLICAOF|redislock) \S+ .*|CONFIG REWRITE)/';
	private const ALL_SERVERS = '/every (Redis )?server|every master and replica|each replica/';

	public readonly string $text;

	public function __construct(private readonly string $docs, string $page, string $heading)
	{
		// Pass over each block whole, because its comments look like headings.
		$pattern = '/^#+ ' . preg_quote($heading, '/') . '\n((?:^```.*?^```\n|^(?!#+ )[^\n]*\n)*+)/ms';
		if (!preg_match($pattern, file_get_contents("$docs/$page"), $found)) {
			throw new RuntimeException("$page has no section \"$heading\"");
		}
		// Each line of a block becomes inline code, so that all commands look alike.
		$inline = fn (array $block) => preg_replace('/^ *(.+)$/m', '`$1`', $block[1]);
		$text = preg_replace_callback('/^ *```\w*\n(.*?)^ *```/ms', $inline, $found[1]);
		$this->text = preg_replace('/\s+/', ' ', $text);
	}

	/**
	 * Those of the servers on which the text says to run its commands.
	 *
	 * @param list<RedisServer> $servers the master comes first
	 * @return list<RedisServer>
	 */
	public function choose(array $servers): array
	{
		return preg_match(self::ALL_SERVERS, $this->text) ? $servers : [$servers[0]];
	}

	/**
	 * Takes the steps in the order of the text. A step that the text does not have is not taken.
	 *
	 * @param Closure(list<string>): void $run gets the words of each command
	 * @param array<string, Closure(): void> $steps what a reader does where the text first matches a pattern
	 */
	public function follow(Closure $run, array $steps = []): void
	{
		$ordered = [];
		foreach ($this->code() as $offset => $code) {
			if (preg_match(self::COMMAND, $code, $command)) {
				$ordered[$offset] = fn () => $run(str_getcsv($command[1], ' ', "'", ''));
			}
		}
		foreach ($steps as $pattern => $step) {
			if (preg_match($pattern, $this->text, $found, PREG_OFFSET_CAPTURE)) {
				$ordered[$found[0][1]] = $step;
			}
		}
		ksort($ordered);
		foreach ($ordered as $step) {
			$step();
		}
		if (str_contains($this->text, '#persisting-changes)')) {
			(new self($this->docs, 'operations/redis-setup.md', 'Persisting changes'))->follow($run);
		}
	}

	/** A setting that the text names without a command, such as "appendonly yes". A reader puts it into redis.conf. */
	public function lineForFile(string $setting): ?string
	{
		if (preg_grep("/CONFIG SET $setting /", $this->code()) !== []) {
			return null;
		}
		return array_values(preg_grep("/^$setting /", $this->code()))[0] ?? null;
	}

	/** @return array<int, string> by their offsets */
	private function code(): array
	{
		preg_match_all('/`([^`]+)`/', $this->text, $found, PREG_OFFSET_CAPTURE);
		return array_column($found[1], 0, 1);
	}
}
