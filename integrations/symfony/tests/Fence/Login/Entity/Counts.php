<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Login\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Embeddable]
final class Counts
{
	public function __construct(
		#[ORM\Column] public readonly int $stamp,
		#[ORM\Column] public readonly int $credits,
	) {
	}
}
