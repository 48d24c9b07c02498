<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Client;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\HttpFoundation\Request;

/** A 409 invites the client to try again, so it is only the answer if nothing was written. */
#[Group('fence')]
final class BusyControllerTest extends FenceTestCase
{
	public function testTheStatusOfAControllerThatCatchesNothing(): void
	{
		$shop = $this->shop('sqlite', ['fenced' => true]);
		($other = $shop->service(Client::class)->lock('busy'))->acquire();
		$run = static fn (string $name, Closure $work) => $shop->service('fenced')->run($name, $work, wait: 0.0);
		$write = static fn () => $shop->db->insert('notes', ['body' => 'paid']);
		$status = static fn (Closure $controller): int =>
			$shop->service('kernel')->handle(new Request(attributes: ['_controller' => $controller]))->getStatusCode();

		$this->assertSame([409, 409, 409, 500], array_map($status, [
			static fn () => $run('busy', $write),
			static fn () => $shop->handle($write, Shop::stamp('busy')),
			static fn () => $run('free', static fn () => $run('busy', $write)),
			static fn () => $run('free', static fn () => [$write(), $run('busy', $write)]),
		]));
		$this->assertSame([['paid'], true], [$shop->notes(), $other->release()]);
	}

	public function testOnlyTheLogHasTheNameOfABusyLock(): void
	{
		$shop = $this->shop('sqlite', ['fenced' => true]);
		($other = $shop->service(Client::class)->lock($name = 'payee:alice@example.com'))->acquire();
		$nothing = static fn () => null;
		$run = static fn () => $shop->service('fenced')->run($name, $nothing, wait: 0.0);
		foreach ([$run, static fn () => $shop->handle($nothing, Shop::stamp($name))] as $controller) {
			$shop->service('logger')->lines = [];
			$busy = $this->failureOf($controller);
			$this->assertStringNotContainsString('alice', $busy->getMessage());
			$logged = $shop->service('logger')->first('held')['context']['lock'];
			$this->assertSame([$name, $name], [$busy->lock, $logged]);
		}
		$this->assertTrue($other->release());
	}
}
