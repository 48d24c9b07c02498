<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Embeddable]
class Progress
{
	#[ORM\Column]
	public int $paid = 0;
}
