<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Converted;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Embeddable]
class Overdraft
{
	public function __construct(
		#[ORM\Column(type: 'decimal', precision: 9, scale: 2)] public readonly float $amount = 50.0,
	) {
	}
}
