<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Routing;

use Illuminate\Auth\Middleware\Authorize;
use Illuminate\Http\Request;
use Illuminate\Pipeline\Pipeline;
use Illuminate\Routing\Exceptions\InvalidSignatureException;
use Illuminate\Routing\Middleware\SubstituteBindings;
use Illuminate\Routing\Middleware\ValidateSignature;
use Illuminate\Support\Str;
use ReflectionMethod;

/**
 * Asks a route's "signed" middleware before the lock too, so that a stranger cannot take the lock, or see that it is
 * busy. The middleware still runs in its own place.
 *
 * A request with a wrong signature still takes the lock if the application's middleware precedes "signed". That
 * middleware may write, or may choose the key with which the signature is valid.
 *
 * @internal
 */
final class Signature
{
	/** The middleware that only reads. It needs no lock, and cannot make an invalid signature valid. */
	private const READERS = [SubstituteBindings::class, Authorize::class];

	/** @param bool $isFinal false if middleware before "signed" could still change the URL or the key */
	private function __construct(public readonly InvalidSignatureException $refusal, public readonly bool $isFinal)
	{
	}

	/** @param list<mixed> $later the middleware that follows the lock */
	public static function findInvalid(Request $request, array $later): ?self
	{
		$isFinal = true;
		foreach ($later as $middleware) {
			$class = is_string($middleware) ? Str::before($middleware, ':') : '';
			if (!self::isLaravelsCheck($class)) {
				$isFinal = $isFinal && in_array($class, self::READERS, true);
				continue;
			}
			try {
				(new Pipeline(app()))->send($request)->through([$middleware])->thenReturn();
			} catch (InvalidSignatureException $refusal) {
				return new self($refusal, $isFinal);
			}
		}
		return null;
	}

	/**
	 * Whether the class checks a signature with Laravel's own handle(). A subclass with its own handle() is not asked
	 * early, because it may use up a one-time link.
	 */
	private static function isLaravelsCheck(string $class): bool
	{
		$check = is_a($class, ValidateSignature::class, true) ? app($class) : null;
		return $check instanceof ValidateSignature
			&& (new ReflectionMethod($check, 'handle'))->class === ValidateSignature::class;
	}
}
