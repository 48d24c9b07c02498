<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Routing;

use InvalidArgumentException;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Config\Extension;

/**
 * The arguments of FencedRoute. Their string form is public, and is stored in cached routes.
 *
 * @internal
 */
final class RouteArguments
{
	public const DEFAULT_WAIT = 2;

	/** Captures the parameter's name or "@user", and the path of an attribute. */
	public const PLACEHOLDER = '\{(@user|\w+)(?:\.(\w+(?:\.\w+)*))?\}';

	/** @param array<string> $templates the lock names, with their placeholders */
	public function __construct(public readonly array $templates, public readonly int|float $wait)
	{
		foreach ($templates ?: [''] as $template) {
			self::validate($template);
		}
		if (!($wait >= 0 && $wait <= Extension::MAX_WAIT)) {
			throw new InvalidArgumentException(
				sprintf('The wait of FencedRoute must be 0 to %d seconds, not %g', Extension::MAX_WAIT, $wait),
			);
		}
	}

	/** @param array<string> $arguments the string form, which Laravel has split at its commas */
	public static function parse(array $arguments): self
	{
		if (preg_match('/^wait=(.+)$/D', (string) end($arguments), $match) === 1 && is_numeric($match[1])) {
			return new self(array_slice($arguments, 0, -1), (float) $match[1]);
		}
		return new self($arguments, self::DEFAULT_WAIT);
	}

	public function __toString(): string
	{
		return implode(',', $this->templates) . ",wait=$this->wait";
	}

	public function usesParameters(): bool
	{
		return preg_grep('/\{\w/', $this->templates) !== [];
	}

	private static function validate(string $template): void
	{
		// Refuse the likely slips in the string form, "a, b", "a,5" and "a,wait:5", which would name another lock.
		$isSlip = $template !== trim($template) || preg_match('/^(wait:)?[\d.]+$/D', $template) === 1;
		if ($isSlip || preg_match('/^([^{},=$]|' . self::PLACEHOLDER . ')+$/D', $template) !== 1) {
			throw new InvalidArgumentException(Printable::text("\"$template\" is not a valid lock name for a route")
				. '. Use a name such as "wallet:{wallet}", "wallet:{order.wallet_id}" or "user:{@user}", without ",", '
				. '"=", "$" or spaces around it. In the string form, the wait comes last, as in "wait=5"');
		}
	}
}
