<?php
declare(strict_types=1);

namespace RedisLock;

use RedisLock\Polyfill\Call;
use RedisLock\Polyfill\Check;
use RedisLock\Polyfill\Exceptions;
use RedisLock\Polyfill\Details;
use RedisLock\Polyfill\Keys;
use RedisLock\Polyfill\Place;
use RedisLock\Polyfill\Unique;

/** The place where locks live: one server. The extension redislock also knows clusters, Sentinel and quorums. */
final class Client implements LockProvider
{
	use Unique;

	/** @param bool|null $persistent has no effect: connections last until the end of the request */
	public function __construct(#[\SensitiveParameter] string|array|null $servers = null, ?string $prefix = null, ?float $connectTimeout = null, ?float $timeout = null, ?float $retryFor = null, ?bool $persistent = null, #[\SensitiveParameter] ?callable $login = null, ?float $fenceRetention = null)
	{
		$arguments = compact('servers', 'prefix', 'connectTimeout', 'timeout', 'retryFor', 'fenceRetention');
		Call::undisturbed(fn () => Place::add($this, $arguments, $login === null ? null : $login(...)));
	}

	public function lock(string $name, float $ttl = 30.0, bool $autoRelease = true, float $renewFor = 0.0, string|false|null $label = null): \RedisLock
	{
		return new \RedisLock($name, $ttl, $this, $autoRelease, $renewFor, $label);
	}

	public function semaphore(string $name, int $limit, float $ttl = 30.0, int $weight = 1, bool $autoRelease = true, float $renewFor = 0.0, string|false|null $label = null): Semaphore
	{
		return new Semaphore($name, $limit, $ttl, $weight, $this, $autoRelease, $renewFor, $label);
	}

	public function locks(array $names, float $ttl = 30.0, float $renewFor = 0.0, string|false|null $label = null): LockSet
	{
		return (fn (): LockSet => new LockSet($this, $names, $ttl, $renewFor, $label))->bindTo($this, LockSet::class)();
	}

	public function release(string $name, #[\SensitiveParameter] string $token): bool
	{
		return Call::undisturbed(function () use ($name, $token): bool {
			$call = new Call(Place::of($this));
			$released = $this->run($name, 'release', [Check::token($token), '', '', 0], $call) === 1;
			return $released || $call->lost === 0 ? $released : throw Exceptions::releasedTwice($name);
		});
	}

	public function renew(string $name, #[\SensitiveParameter] string $token, float $ttl): bool
	{
		$place = Place::of($this);
		$keys = Keys::of($place->prefix, $name);
		return Call::undisturbed(
			fn (): ?float => $place->renew($keys, Check::token($token), Check::lease($ttl), 0, true, Place::ANY_FENCE),
		) !== null;
	}

	public function initializeQuorum(): void
	{
		throw new RedisLockError('This RedisLock\Client is not a quorum client, so you do not need '
			. 'to call initializeQuorum()');
	}

	public function forceRelease(string $name): bool
	{
		return Call::undisturbed(
			fn (): bool => $this->run($name, 'force_release', [], new Call(Place::of($this)), false)[0] === 1,
		);
	}

	public function inspect(string $name, bool $details = false): array
	{
		return Call::undisturbed(fn (): array => $this->inspectNow($name, $details));
	}

	private function inspectNow(string $name, bool $details): array
	{
		$place = Place::of($this);
		$keys = Keys::of($place->prefix, $name);
		$names = [$keys->lock, $keys->beside('fence'), $keys->beside('wait'), $keys->beside('holders')];
		$answer = (new Call($place))->persist(fn (): array => $place->server->script('inspect', $names, $details ? ['details'] : []));
		[$held, $token, $left, $fence, $waiters] = $answer;
		$holders = self::holders($answer[6] ?? '') ?? throw $place->server->unexpectedAnswer();
		$records = Details::split($answer[7] ?? '');
		foreach ($details ? $holders : [] as $i => $holder) {
			$holders[$i] += Details::describe($holder['token'], $records[$i] ?? '');
		}
		return [
			'held' => $held === 1,
			'token' => $held === 1 && $holders === [] ? $token : null,
			'remaining' => $held !== 1 ? null : ($left < 0 ? INF : $left / 1000.0),
			'fence' => preg_match('~^[1-9]\d{0,15}$~', $fence) === 1 && $fence <= 9007199254740991 ? (int) $fence : null,
			'waiters' => $waiters === 1,
			...($details ? Details::describe($token, $holders === [] ? $records[0] ?? '' : '') : []),
			...(($answer[5] ?? 0) > 0 ? ['broken' => $answer[5]] : []),
		] + ($holders === [] ? [] : ['holders' => $holders]);
	}

	/**
	 * Each is written "milliseconds permits length token". Returns null if the text is no such list.
	 *
	 * @return ?list<array{token: string, remaining: float, permits: int}>
	 */
	private static function holders(#[\SensitiveParameter] string $text): ?array
	{
		$holders = [];
		for ($at = 0; preg_match('/\G(\d{1,18}) (\d{1,18}) (\d{1,18}) /', $text, $head, 0, $at) === 1;) {
			[$numbers, $left, $permits, $length] = $head;
			$token = substr($text, $at + strlen($numbers), (int) $length);
			$holders[] = ['token' => $token, 'remaining' => (int) $left / 1000.0, 'permits' => (int) $permits];
			$at += strlen($numbers) + (int) $length;
		}
		return $at === strlen($text) ? $holders : null;
	}

	/** Runs a script that gets the keys of an exclusive lock. */
	private function run(string $name, string $script, #[\SensitiveParameter] array $arguments, Call $call, bool $repeatable = true): mixed
	{
		$place = Place::of($this);
		$keys = Keys::of($place->prefix, $name)->all(false);
		return $call->persist(fn (): mixed => $place->server->script($script, $keys, $arguments), $repeatable);
	}
}
