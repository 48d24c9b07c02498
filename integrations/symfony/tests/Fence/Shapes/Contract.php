<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('shape_contracts')]
class Contract
{
	#[ORM\Column(type: 'integer'), ORM\Version]
	public int $version;

	#[ORM\Column]
	public int $fee = 1;

	#[ORM\Column(length: 20, unique: true, nullable: true)]
	public ?string $reference = null;

	#[ORM\Column(length: 20, options: ['default' => 'offered'])]
	public Stage $stage = Stage::Offered;

	public function __construct(
		#[ORM\Id, ORM\Column] public int $id,
		#[ORM\ManyToOne(inversedBy: 'contracts')] public Basket $basket,
	) {
	}
}
