<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Embeddable]
final class Money
{
	public function __construct(
		#[ORM\Column] public readonly int $cents,
		#[ORM\Column] public readonly string $currency,
	) {
	}
}
