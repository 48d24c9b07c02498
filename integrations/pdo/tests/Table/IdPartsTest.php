<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Table;

use Doctrine\Common\Collections\ArrayCollection;
use Illuminate\Database\Eloquent\Relations\Pivot;
use Illuminate\Http\Request;
use Illuminate\Support\Carbon;
use Illuminate\Support\HtmlString;
use Monolog\Level;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use Ramsey\Uuid\Uuid as RamseyUuid;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Lexer\StatementKind;
use RedisLock\Pdo\Tests\Support\Period;
use RedisLock\Pdo\Tests\Support\Server;
use Symfony\Component\Uid\Ulid;
use Symfony\Component\Uid\Uuid;
use ValueError;

/** An object in the ID of once() stands for the text that an application would otherwise pass. */
final class IdPartsTest extends TestCase
{
	private const UUID = '1a98c0de-7a1b-7c2d-8e3f-a1b2c3d4e5f6';

	private const ULID = '01ARZ3NDEKTSV4RRFFQ69G5FAV';

	public static function objects(): iterable
	{
		yield 'an enum of strings' => [Period::Month, 'month'];
		yield 'an enum of integers' => [Level::Info, 200];
		yield "Symfony's UUID" => [Uuid::fromString(strtoupper(self::UUID)), self::UUID];
		yield "Symfony's ULID" => [new Ulid(self::ULID), self::ULID];
		yield "Ramsey's UUID" => [RamseyUuid::fromString(self::UUID), self::UUID];
		yield "a request's string" => [Request::create('/?key=0')->string('key'), '0'];
	}

	#[DataProvider('objects')]
	public function testAnObjectAndItsTextSkipEachOther(object $part, string|int $text): void
	{
		$guard = new FenceGuard(Server::fresh('sqlite')->connect());
		$once = static fn (mixed $id): bool => $guard->once('a', 5, $id, time(...));
		$this->assertSame([true, false], [$once(['first', $text]), $once(['first', $part])]);
		$this->assertSame([true, false], [$once(['second', $part]), $once("second:$text")]);
		$this->assertFalse($once(new ArrayCollection(['second', $part])));
	}

	public function testOtherObjectsAndEmptyTextAreRefused(): void
	{
		$guard = new FenceGuard(Server::fresh('sqlite')->connect());
		$others = [new Pivot(), Carbon::now(), new HtmlString('7'), collect([7]), StatementKind::Read];
		$empty = [Request::create('/')->string('key'), Period::None];
		foreach ([...$others, ...$empty] as $part) {
			try {
				$guard->once('a', 5, ['fee', $part], fn () => $this->fail('The callback has run'));
				$this->fail('The ID was accepted');
			} catch (ValueError $problem) {
				$cause = in_array($part, $empty, true) ? 'empty' : $part::class;
				$this->assertStringContainsString("but it is $cause", $problem->getMessage());
			}
		}
	}
}
