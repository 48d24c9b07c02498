<?php

declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

/**
 * The timeouts that a framework's console passes to doctor in REDISLOCK_TIMEOUTS. They replace those of php.ini, as
 * the arguments of the application's Client do. An option in the DSN overrides both.
 *
 * @internal
 */
final class ApplicationTimeouts
{
	private const NAMES = ['timeout', 'connect_timeout', 'retry_for'];

	/**
	 * @param array<string, float> $applied the seconds of each setting that now has the application's value
	 * @param list<string> $refused the settings that keep php.ini's value although the application has another
	 */
	private function __construct(private readonly array $applied, private readonly array $refused)
	{
	}

	/** Changes the settings of this process. An entry that is missing or null keeps the value of php.ini. */
	public static function apply(): self
	{
		$json = (string) getenv('REDISLOCK_TIMEOUTS');
		$values = $json === '' ? [] : json_decode($json, true);
		if (!is_array($values)) {
			return new self([], self::NAMES);
		}
		$applied = [];
		$refused = [];
		foreach (self::NAMES as $name) {
			$value = $values[$name] ?? null;
			if (is_numeric($value) && @ini_set("redislock.$name", sprintf('%.6F', $value)) !== false) {
				$applied[$name] = (float) $value;
			} elseif ($value !== null) {
				$refused[] = $name;
			}
		}
		return new self($applied, $refused);
	}

	/** Names the place where the user can change a value that is in effect. Null means that the application has none. */
	public function whereToSet(string $name, float $seconds): ?string
	{
		if (!isset($this->applied[$name])) {
			return null;
		}
		// The extension counts whole microseconds.
		return abs($this->applied[$name] - $seconds) < 1e-5
			? "$name in your application's redislock configuration, or ?$name= in the DSN,"
			: "?$name= in the DSN, which overrides your application's $name setting,";
	}

	/** @return iterable<Finding> */
	public function findings(): iterable
	{
		if ($this->refused !== []) {
			yield new Finding(
				'not-checked',
				Severity::Unknown,
				null,
				"doctor could not apply the application's " . implode(', ', $this->refused)
					. ' from the REDISLOCK_TIMEOUTS variable, so it checked the settings of php.ini instead',
				"Check these values in your application's redislock configuration. See "
					. 'docs/reference/configuration.md for the allowed range.',
			);
		}
	}
}
