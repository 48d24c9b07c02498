<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Converted;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity]
class Savings extends Account
{
	#[ORM\Column(type: 'decimal', precision: 4, scale: 2)]
	private float $rate = 1.5;
}
