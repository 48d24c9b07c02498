<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * Holder details, as src/php/details.c of the extension writes and reads them.
 *
 * @internal
 */
final class Details
{
	private const TEXT_MAX_BYTES = 200;

	/** The label to store; null: no details. */
	public static function label(string|false|null $label, bool $isSelfRenewing): ?string
	{
		return $label === false ? null : $label ?? ($isSelfRenewing ? '' : null);
	}

	/** @return list<string> what a script that grants a lock gets after its other arguments */
	public static function arguments(?string $label): array
	{
		if ($label === null) {
			return [];
		}
		// Shared hosts often disable this function.
		$host = function_exists('gethostname') ? gethostname() : '';
		return ['~' . Host::processId() . " $host\n" . self::cut($label)];
	}

	/**
	 * The keys that inspect() adds for a holder.
	 *
	 * @return array{details: ?array{host: string, pid: int, since: float, label: string}, minHold: bool}
	 */
	public static function describe(#[\SensitiveParameter] string $token, string $record): array
	{
		$details = preg_match('/^(\d{1,18})~(\d{1,18}) ([^\n]*)\n(.*)/s', $record, $parts) !== 1 ? null : [
			'host' => self::clean($parts[3]),
			'pid' => (int) $parts[2],
			'since' => (int) $parts[1] / 1e6,
			'label' => self::clean($parts[4]),
		];
		return ['details' => $details, 'minHold' => str_starts_with($token, 'minhold:')];
	}

	/** @return list<string> the records in the last value that inspect.lua answers */
	public static function split(string $text): array
	{
		$records = [];
		for ($at = 0; preg_match('/\G(\d{1,18}) /', $text, $head, 0, $at) === 1;) {
			$records[] = substr($text, $at + strlen($head[0]), (int) $head[1]);
			$at += strlen($head[0]) + (int) $head[1];
		}
		return $records;
	}

	private static function cut(string $text): string
	{
		$kept = self::TEXT_MAX_BYTES;
		while ($kept < strlen($text) && $kept > self::TEXT_MAX_BYTES - 3 && (ord($text[$kept]) & 0xc0) === 0x80) {
			$kept--;
		}
		return substr($text, 0, $kept);
	}

	/** Each byte of a control character or of invalid UTF-8 becomes "?". */
	private static function clean(string $text): string
	{
		return Exceptions::printable(self::cut($text));
	}
}
