<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use Doctrine\ORM\Event\PostLoadEventArgs;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;

/** A worker logs an error if a message has called once(), and leaves changes that nothing flushes. */
#[Group('fence')]
final class OnceUnsavedChangesTest extends FenceTestCase
{
	private Shop $app;

	public function testALostChangeIsLoggedAndTheMessageIsNotRepeated(): void
	{
		$this->start();
		$errors = $this->consume($this->changeAfterOnce(...));
		$this->assertSame([['ledger'], [0, 0]], [$this->app->notes(), $this->app->counters()]);
		$this->assertSame([['class' => Work::class, 'id' => 'id', 'changes' => Counter::class . '::$n']], $errors);

		$withoutOnce = fn () => $this->app->entities->find(Counter::class, 1)->n++;
		$this->assertSame($errors, $this->consume($withoutOnce));
	}

	#[TestWith(['handler'])]
	#[TestWith(['middleware'])]
	#[TestWith(['deferred message'])]
	#[TestWith(['listener'])]
	public function testAChangeThatIsFlushedLaterIsNotLogged(string $by): void
	{
		$this->start($by === 'middleware' ? ['doctrine_transaction'] : []);
		$flush = fn () => $this->app->entities->flush();
		if ($by === 'listener') {
			$this->app->service('event_dispatcher')->addListener(WorkerMessageHandledEvent::class, $flush, 1);
		}
		$errors = $this->consume(function () use ($by, $flush): void {
			$this->changeAfterOnce();
			match ($by) {
				'handler' => $flush(),
				'deferred message' => $this->app->dispatch(new Work($flush), new DispatchAfterCurrentBusStamp()),
				default => null,
			};
		});
		$this->assertSame([[], [1, 0]], [$errors, $this->app->counters()]);
	}

	public function testAValueThatAListenerDecodesIsNotLogged(): void
	{
		$this->start();
		$this->app->entities->getEventManager()->addEventListener('postLoad', new class () {
			public function postLoad(PostLoadEventArgs $event): void
			{
				$event->getObject()->n += 100;
			}
		});
		$this->assertSame([], $this->consume(function () use (&$seen): void {
			$this->app->service('once')->run('id', fn () => null);
			$seen = $this->app->entities->find(Counter::class, 1)->n;
		}));
		$this->assertSame(100, $seen);
	}

	private function start(array $middleware = []): void
	{
		$this->app = $this->shop('sqlite', ['once' => true, 'middleware' => $middleware]);
	}

	private function changeAfterOnce(): void
	{
		$counter = $this->app->entities->find(Counter::class, 1);
		if ($this->app->service('once')->run('id', fn () => $this->app->entities->persist(new Note('ledger')))) {
			$counter->n++;
		}
	}

	/** @return list<array<string, mixed>> the context of each error in the log */
	private function consume(Closure $handler): array
	{
		$this->app->queue(new Work($handler), Shop::stamp());
		$this->assertSame(['handled'], $this->app->consume());
		$isError = static fn (array $line): bool => $line['level'] === 'error';
		return array_column(array_filter($this->app->service('logger')->lines, $isError), 'context');
	}
}
