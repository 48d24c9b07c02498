<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('shape_lines'), ORM\InheritanceType('JOINED'), ORM\DiscriminatorColumn('kind')]
#[ORM\DiscriminatorMap(['line' => Line::class, 'gift' => Gift::class])]
class Line
{
	#[ORM\Column]
	public int $quantity = 1;

	public function __construct(
		#[ORM\Id, ORM\Column] public int $id,
		#[ORM\ManyToOne(inversedBy: 'lines'), ORM\JoinColumn(onDelete: 'CASCADE')] public Basket $basket,
	) {
	}
}
