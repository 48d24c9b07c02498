<?php

declare(strict_types=1);

namespace RedisLock\Tool\Redis;

use RedisLock\Tool\Support\Text;

/**
 * What a holder has stored about itself.
 *
 * @internal
 */
final class HolderDetails
{
	public const MIN_HOLD = 'minhold:';

	public function __construct(
		public readonly string $host,
		public readonly int $pid,
		public readonly float $since,
		public readonly string $label,
	) {
	}

	/** The key of a holder's details, as src/lua/lib/details_key.lua names it. Only permits need their token. */
	public static function key(Keys $keys, string $name, #[\SensitiveParameter] ?string $token = null): string
	{
		$kind = $token === null ? 'details' : 'details.' . substr(self::withoutHold($token), 0, 12);
		return implode("}:redislock:$kind", explode('}:redislock:fence', $keys->beside($name, 'fence'), 2));
	}

	/**
	 * Parses the value of that key. Returns null unless it belongs to this token and stamp, as in
	 * src/lua/lib/details.lua.
	 */
	public static function parse(
		#[\SensitiveParameter] mixed $stored,
		#[\SensitiveParameter] string $token,
		string $stamp,
	): ?self {
		$head = "$stamp " . self::withoutHold($token) . "\n";
		$record = is_string($stored) && str_starts_with($stored, $head) ? substr($stored, strlen($head)) : '';
		if (preg_match('/^(\d{1,18})~(\d{1,18}) ([^\n]{0,255})\n(.{0,200})/s', $record, $parts) !== 1) {
			return null;
		}
		return new self($parts[3], (int) $parts[2], (int) $parts[1] / 1e6, $parts[4]);
	}

	/** Returns the details in one line, for a column of a table. */
	public function summary(): string
	{
		$host = Text::printable($this->host);
		return rtrim("$host pid $this->pid, {$this->age()}  " . Text::printable($this->label));
	}

	/** @return list<string> for `inspect` */
	public function lines(): array
	{
		return [
			'host       ' . Text::printable($this->host),
			"pid        $this->pid",
			'since      ' . gmdate('Y-m-d H:i:s', (int) $this->since) . " UTC ({$this->age()} ago)",
			...($this->label === '' ? [] : ['label      ' . Text::printable($this->label)]),
		];
	}

	/** @return array{host: string, pid: int, since: float, label: string} */
	public function forJson(): array
	{
		return [
			'host' => Text::printable($this->host),
			'pid' => $this->pid,
			'since' => $this->since,
			'label' => Text::printable($this->label),
		];
	}

	private function age(): string
	{
		return Text::duration(max(0.0, microtime(true) - $this->since));
	}

	private static function withoutHold(#[\SensitiveParameter] string $token): string
	{
		return str_starts_with($token, self::MIN_HOLD) ? substr($token, strlen(self::MIN_HOLD)) : $token;
	}
}
