<?php

declare(strict_types=1);

namespace RedisLock\Parity;

use RedisLock\Client;
use RedisLock\LockProvider;
use RedisLock\LostException;
use RedisLock\Mutex;
use RedisLock\Testing\FakeClient;

/** The worker's side: it has the objects of a program, performs each step that it hears, and tells what came of it. */
final class Actors
{
	public const WITH_CALLBACK = ['synchronized', 'synchronizedRead', 'guard'];

	private LockProvider $client;
	/** @var array<string, array{string, array<string, mixed>}> as in Program */
	private array $recipes;
	/** @var array<string, object> */
	private array $objects;
	/** @var array<string, string> the last owner token of each object */
	private array $tokens;
	/** @var list<string> whose callbacks are running */
	private array $callbacks = [];
	/** The object that the current step is about. */
	private ?string $subject = null;
	/** @var list<string> */
	private array $names;

	/** @param ?string $dsn null: use FakeClient */
	public function __construct(private readonly ?string $dsn)
	{
	}

	/** Performs steps until one of them ends the running callback. */
	public function serve(): string
	{
		for (;;) {
			[$who, $call, $arguments] = hear();
			if ($who === 'callback' && $this->callbacks !== []) {
				$this->subject = array_pop($this->callbacks);
				return $call === 'returns' ? 'its result' : throw new \DomainException();
			}
			$this->subject = isset($this->objects[$who]) ? $who : null;
			try {
				$this->report($this->perform($who, $call, $arguments));
			} catch (\Throwable $thrown) {
				$class = (new \ReflectionClass($thrown))->getShortName();
				$this->report($class . ($thrown instanceof LostException && $thrown->leaseExpired ? ', expired' : ''));
				// Its trace may keep an object alive.
				unset($thrown);
			}
		}
	}

	private function perform(string $who, string $call, array $arguments): mixed
	{
		if (isset($arguments['tokenOf'])) {
			$arguments['token'] = $this->tokens[$arguments['tokenOf']] ?? 'unknown';
			unset($arguments['tokenOf']);
		}
		if (in_array($call, self::WITH_CALLBACK, true)) {
			$arguments['callback'] = function (int|array $fence) use ($who): string {
				$this->callbacks[] = $who;
				$this->report($fence);
				return $this->serve();
			};
		}
		return match (true) {
			$who === 'program' => $this->begin(...$arguments),
			$who === 'time' && $this->client instanceof FakeClient
				=> $this->client->advance($arguments['units'] * Step::UNIT),
			$who === 'time', $who === 'callback' => null,
			$who === 'client' => $this->client->$call(...$arguments),
			// A running callback keeps its object alive.
			$call === 'destroy' => in_array($who, $this->callbacks, true) ? 'in use' : $this->create($who),
			default => $this->objects[$who]->$call(...$arguments),
		};
	}

	private function begin(array $objects, array $names): void
	{
		[$this->recipes, $this->names, $this->objects, $this->tokens] = [$objects, $names, [], []];
		// The promises about shared owner tokens only hold while Redis remembers the fencing token.
		$this->client = $this->dsn === null ? new FakeClient()
			: new Client($this->dsn, '', connectTimeout: 120.0, timeout: 120.0, fenceRetention: 1000 * Step::UNIT);
		array_map($this->create(...), array_keys($objects));
	}

	private function create(string $who): void
	{
		[$method, $arguments] = $this->recipes[$who];
		$this->objects[$who] = $this->client->$method(...$arguments);
	}

	private function report(mixed $result): void
	{
		$held = [];
		foreach ($this->objects as $who => $object) {
			if ($object->isHeld()) {
				$token = $object instanceof Mutex ? $this->tokens[$who] = $object->token() : null;
				$held[$who] = ['token' => $token, 'remaining' => $object->remaining()];
			}
		}
		tell([
			'subject' => $this->subject,
			'result' => $result,
			'held' => $held,
			'locks' => $this->client instanceof FakeClient ? self::inspect($this->client, $this->names) : null,
		]);
	}

	/** @return array<string, array<string, mixed>> */
	public static function inspect(LockProvider $client, array $names): array
	{
		return array_combine($names, array_map(fn (string $name) => $client->inspect($name, true), $names));
	}
}
