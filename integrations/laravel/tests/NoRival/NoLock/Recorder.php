<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival\NoLock;

use Illuminate\Database\Eloquent\Model;
use Throwable;

/** The application's listener for all events, which include its queries, Redis commands and log entries. */
final class Recorder
{
	/** The properties that tell two of Laravel's events of the same class apart. */
	private const DETAILS = [
		'connectionName', 'sql', 'storeName', 'key', 'keys', 'tags', 'seconds', 'command', 'payload', 'message',
		'exception',
	];

	/** @var list<string> */
	public array $calls = [];

	public function record(string $event, array $arguments): void
	{
		$call = trim("$event " . implode(' ', array_map(self::describe(...), $arguments)));
		// A queued closure's payload has an object ID, and a signature over it.
		$this->calls[] = preg_replace('/SerializableClosure.*/s', '', $call);
	}

	public static function describe(mixed $value): string
	{
		return match (true) {
			$value instanceof Throwable => $value::class . ": {$value->getMessage()}",
			$value instanceof Model => json_encode($value->getAttributes()),
			is_object($value) => implode(' ', array_map(
				self::describe(...),
				array_intersect_key(get_object_vars($value), array_flip(self::DETAILS)),
			)),
			default => is_string($value) ? $value : json_encode($value),
		};
	}
}
