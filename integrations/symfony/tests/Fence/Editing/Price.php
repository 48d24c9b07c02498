<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Editing;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Embeddable]
final class Price
{
	public function __construct(#[ORM\Column] public readonly int $cents)
	{
	}
}
