<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Locks\LockName;
use RedisLock\Symfony\Messenger\KeptLockStamp;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\HostileTexts;
use RuntimeException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Serializer\Exception\NotEncodableValueException;
use Throwable;

/** A message meets a held lock, is woken, fails, keeps the lock for its retry, and succeeds, whatever its text is. */
final class MessageTextsTest extends WakeTestCase
{
	private const FIELD = 'a field';
	private const TEMPLATE = 'the name in #[Locked]';
	private const STAMP = 'the name in a LockStamp';
	private const ID = 'the ID of once()';

	private const STORY = [
		'held: 1 received',
		'woken: 2 received',
		'the lock is kept',
		'retried: 1 received',
		'the lock is free',
		'next: 1 received',
		'holder, the message, next',
		'the next one has 1 lock',
	];

	#[TestWith(['php', [self::FIELD, self::TEMPLATE, self::ID]])]
	#[TestWith(['php', [self::STAMP]])]
	#[TestWith(['json', [self::FIELD, self::TEMPLATE, self::ID]])]
	#[TestWith(['json', [self::STAMP]])]
	public function testAHostileTextIsHandledLikeAHarmlessOne(string $transport, array $ways): void
	{
		$app = $this->start('sqlite');
		$app->db->executeStatement('PRAGMA synchronous = OFF; PRAGMA journal_mode = MEMORY');
		foreach (['a harmless text' => HostileTexts::HARMLESS] + HostileTexts::all() as $title => $text) {
			$possible = strlen($text) > 1024 ? array_diff($ways, [self::ID]) : $ways;
			// JSON cannot hold such a text, and Symfony says so to the sender.
			$isRefused = static fn (array $ways): bool => $transport === 'json' && !mb_check_encoding($text)
				&& array_intersect($ways, [self::FIELD, self::STAMP]) !== [];
			// One message takes all ways at once, which is quicker. Single ones then show which way has failed.
			$together = $this->story($app, $transport, array_fill_keys($possible, $text));
			foreach ($together === self::STORY ? [] : $possible as $way) {
				$story = $this->story($app, $transport, [$way => $text]);
				$this->assertSame($isRefused([$way]) ? ['refused'] : self::STORY, $story, "$title as $way, $transport");
			}
			$this->assertSame($isRefused($possible) ? ['refused'] : self::STORY, $together, "$title, $transport");
		}
	}

	/**
	 * We only mend the name in our own stamp. The JSON serializer refuses an application's LockStamp whose name is not
	 * valid UTF-8, so an application that shortens a name has to use mb_strcut().
	 */
	public function testAKeptLockCanMoveOnToATransportThatUsesJson(): void
	{
		$app = $this->start('sqlite');
		// As 1.9.3 queues it, with the exact name.
		$stamp = unserialize('O:41:"RedisLock\Symfony\Messenger\KeptLockStamp":3:{s:4:"name";s:2:"a' . "\xff"
			. '";s:5:"token";s:5:"token";s:5:"fence";i:1;}');
		$json = $app->service('json');
		$moved = $json->decode($json->encode(new Envelope(new Task('A'), [$stamp])));
		$this->assertTrue($moved->last(KeptLockStamp::class)->isFor("a\xff"));
	}

	/**
	 * @param array<string, string> $texts by their way in
	 * @return list<string>
	 */
	private function story(Kernel $app, string $transport, array $texts): array
	{
		$app->db->executeStatement('DELETE FROM tasks; DELETE FROM redislock_fences WHERE LENGTH(resource) > 0');
		Redis::shared()->command('FLUSHALL');
		$app->probe->handled = [];
		$app->probe->during = [];
		$story = [];
		try {
			foreach ($this->tell($app, $transport, $texts) as $step) {
				$story[] = $step;
			}
		} catch (Throwable $problem) {
			$story[] = $problem::class . ": {$problem->getMessage()}";
		}
		return $story;
	}

	/** @return iterable<string> */
	private function tell(Kernel $app, string $transport, array $texts): iterable
	{
		$name = $texts[self::TEMPLATE] ?? $texts[self::STAMP] ?? 'a';
		$label = $texts[self::FIELD] ?? 'A';
		$id = $texts[self::ID] ?? null;
		$stamps = isset($texts[self::STAMP]) ? [new LockStamp($name, keepForRetry: true, fenceWrites: true)] : [];
		TextTask::nameLock($stamps === [] ? $name : 'unused');
		$bus = $app->service('messenger.default_bus');
		try {
			$bus->dispatch(new TextTask($label), [new TransportNamesStamp($transport), ...$stamps]);
		} catch (NotEncodableValueException) {
			yield 'refused';
			return;
		}
		$locks = static fn (): array => array_values($app->service(Checkpoints::class)->locks());
		$state = static fn (): string =>
			$app->service(Client::class)->inspect(LockName::fit($name))['held'] ? 'kept' : 'free';

		$held = $this->hold(LockName::fit($name));
		yield "held: {$app->consume($transport)} received";
		$held->release();
		$fail = static fn () => throw new RuntimeException('Retry');
		$app->probe->during[$label] = $id === null ? $fail : static fn () => $locks()[0]->once($id, $fail);
		$bus->dispatch(new TextTask('holder'), [new TransportNamesStamp($transport), ...$stamps]);
		yield "woken: {$app->consume($transport)} received";
		yield "the lock is {$state()}";

		$this->endDelays();
		if ($id !== null) {
			$once = static fn (): bool => $locks()[0]->once($id, static fn () => null);
			$app->probe->during[$label] = static fn () => [$once(), $once()] === [true, false] ? null : $fail();
		}
		yield "retried: {$app->consume($transport)} received";
		yield "the lock is {$state()}";

		$app->probe->during['next'] = static function () use ($locks, &$count): void {
			$count = count($locks());
		};
		$app->send('next', $transport);
		yield "next: {$app->consume($transport)} received";
		$describe = static fn (string $one): string => $one === $label ? 'the message' : $one;
		yield implode(', ', array_map($describe, $app->probe->handled));
		yield "the next one has $count lock";
	}
}
