<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('shape_gifts')]
class Gift extends Line
{
	#[ORM\Column]
	public string $paper = 'red';
}
