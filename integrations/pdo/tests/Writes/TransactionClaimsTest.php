<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\TransactionClaims;

/** What each sequence of events leaves to check. An event with ":a" concerns that claim. */
final class TransactionClaimsTest extends TestCase
{
	#[TestWith(['', ''])]
	#[TestWith(['wrote:a wrote:a wrote:b', 'check:a check:b'])]
	#[TestWith(['claimed:a wrote:a', 'locked:a'])]
	#[TestWith(['claimed:a wrote:a wrote:b', 'locked:a check:b'])]
	#[TestWith(['wrote:a claimed:a', 'locked:a check:a'])]
	#[TestWith(['claimed:a rowsMayBeFree', ''])]
	#[TestWith(['claimed:a rowsMayBeFree wrote:a', 'check:a'])]
	#[TestWith(['floorDeferred:a floorDeferred:b rowsMayBeFree', 'floor:a floor:b'])]
	#[TestWith(['floorDeferred:a wrote:b floorRead', 'check:b'])]
	#[TestWith(['wrote:a checkedEarly', 'early'])]
	#[TestWith(['wrote:a checkedEarly wrote:a', 'check:a early'])]
	#[TestWith(['wrote:a checkedEarly wrote:b rolledBackToSavepoint', 'check:a check:b early'])]
	#[TestWith(['wrote:a checkedEarly wrote:b checkedEarly rolledBackToSavepoint', 'check:a check:b early'])]
	#[TestWith(['wrote:a checkedEarly wrote:b rolledBackToSavepoint stayedReadOnly', 'check:b early'])]
	#[TestWith(['wrote:a checkedEarly rolledBackToSavepoint stayedReadOnly rolledBackToSavepoint', 'check:a early'])]
	#[TestWith(['refusedBeforeBegin:a rolledBackToSavepoint rowsMayBeFree', 'refused:a'])]
	#[TestWith(['refusedBeforeBegin:a wrote:a checkedEarly wrote:a claimed:b floorDeferred:b ended', ''])]
	public function testEvents(string $events, string $expected): void
	{
		$claims = ['a' => new Claim('a', 5), 'b' => new Claim('b', 5)];
		$transaction = new TransactionClaims();
		foreach (array_filter(explode(' ', $events)) as $event) {
			[$method, $name] = explode(':', "$event:");
			$transaction->$method(...match (true) {
				$name === '' => [],
				$method === 'refusedBeforeBegin' => [new StaleFenceException($name, 5, 6)],
				default => [[spl_object_id($claims[$name]) => $claims[$name]]],
			});
		}

		$state = [];
		$sets = [
			'locked' => array_filter($claims, $transaction->hasLocked(...)),
			'check' => $transaction->toCheck(),
			'floor' => $transaction->floorUnread(),
			'refused' => array_filter($claims, fn (Claim $claim) => $transaction->refusalOf([$claim]) !== null),
		];
		foreach ($sets as $set => $members) {
			foreach (Claim::sorted($members) as $claim) {
				$state[] = "$set:$claim->name";
			}
		}
		$this->assertSame($expected, implode(' ', $transaction->hasCheckedEarly() ? [...$state, 'early'] : $state));
		$this->assertSame(preg_match('/check|floor/', $expected) === 1, $transaction->needsCheck());
		$this->assertSame(preg_match('/locked|check|floor|early/', $expected) === 0, $transaction->isEmpty());
	}

	public function testARefusalIsNotThatOfALaterHolder(): void
	{
		$transaction = new TransactionClaims();
		$transaction->refusedBeforeBegin(new StaleFenceException('a', 5, 6));
		$this->assertNull($transaction->refusalOf([new Claim('a', 7)]));
	}
}
