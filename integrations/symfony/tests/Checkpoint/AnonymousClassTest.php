<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Checkpoint;

use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Support\SafePoint;
use Symfony\Bundle\FrameworkBundle\Controller\AbstractController;
use Symfony\Component\Cache\Adapter\ArrayAdapter;

/** PHP names an anonymous class after its parent, so the application's can look like one of Symfony's. */
final class AnonymousClassTest extends TestCase
{
	public function testACheckpointMayStopTheApplicationsOwnMethodButNotAnInheritedOne(): void
	{
		$controller = new class extends AbstractController {
			public function pay(): bool
			{
				return SafePoint::isHere($this);
			}
		};
		$this->assertTrue(SafePoint::throughDispatch($controller->pay(...)));

		$cache = new class extends ArrayAdapter {
			public ?bool $wasSafe = null;

			public function deleteItem(mixed $key): bool
			{
				$this->wasSafe = SafePoint::isHere($this);
				return true;
			}
		};
		SafePoint::throughDispatch(static fn () => $cache->deleteItems(['a']));
		$this->assertFalse($cache->wasSafe);
	}
}
