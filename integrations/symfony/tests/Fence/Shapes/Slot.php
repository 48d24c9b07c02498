<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\ORM\Mapping as ORM;

/** Its id has two parts, and one of them is an entity. */
#[ORM\Entity, ORM\Table('shape_slots')]
class Slot
{
	#[ORM\Column]
	public int $size = 1;

	public function __construct(
		#[ORM\Id, ORM\ManyToOne(inversedBy: 'slots'), ORM\JoinColumn(onDelete: 'CASCADE')] public Basket $basket,
		#[ORM\Id, ORM\Column(length: 5)] public string $place,
	) {
	}
}
