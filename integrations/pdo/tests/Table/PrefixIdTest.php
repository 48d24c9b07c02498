<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Table;

use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\UnfinishedException;
use ValueError;

/** An ID whose value is missing runs once, like any other, but its duplicates do not pass for finished work. */
final class PrefixIdTest extends TestCase
{
	private const PREFIXES = [
		'payment:', 'shop:payment:', 'payment::', 'v2:Payment_Event:', 'payment-', 'orders/', 'pay_',
		'Order-', 'Invoice #', 'Invoice ', 'Order: ', 'shop:order-', 'api/v1/orders/', 'Shop_Order_', 'shop.order.',
		'sync:https://example.com/:',
	];

	private const COMPLETE = [
		'payment:7', 'invoice:7:', 'invoice:7::eu', 'backfill-totals', 'evt_aBc_', 'xQzR-', 'day:2027-01-05T10:',
		'site:https://example.com/', 'https://example.com/', 'site:https://example.com/docs/#', 'site:example.com/',
		'path:/', 'firm:Acme Inc.', 'user:anna_', 'note:Please call me back.', 'name:Anna ',
	];

	public function testOnlyTheDuplicateOfAPrefixThrows(): void
	{
		$guard = new FenceGuard(Server::fresh('sqlite')->connect());
		$refused = [];
		foreach ([...self::PREFIXES, ...self::COMPLETE] as $id) {
			$this->assertTrue($guard->once('a', 5, $id, static fn () => null));
			try {
				$this->assertFalse($guard->once('a', 5, $id, fn () => $this->fail("$id has run twice")));
			} catch (UnfinishedException $problem) {
				$this->assertStringContainsString("\"$id\", and this call has not done", $problem->getMessage());
				$refused[] = $id;
			}
		}
		$this->assertSame(self::PREFIXES, $refused);
	}

	public function testPartsAreTheirTextAndNoneMayBeMissing(): void
	{
		$guard = new FenceGuard(Server::fresh('sqlite')->connect());
		$fail = fn () => $this->fail('The callback has run');
		$this->assertTrue($guard->once('a', 5, 'fee:2027-01:0', static fn () => null));
		$this->assertFalse($guard->once('a', 5, ['fee', '2027-01', 0], $fail));
		$this->assertTrue($guard->once('a', 5, ['tag', 'c#'], static fn () => null));
		$this->assertFalse($guard->once('a', 5, ['tag', 'c#'], $fail));
		$wrong = [['fee', null], ['fee', '', 7], ['fee', false], ['fee', [7]], ['fee', 1.5], ['fee', $guard]];
		foreach ([[], ['fee' => 7], ...$wrong] as $parts) {
			try {
				$guard->once('a', 5, $parts, $fail);
				$this->fail('The ID was accepted');
			} catch (ValueError $problem) {
				$this->assertStringContainsString('once() ID must be', $problem->getMessage());
			}
		}
	}
}
