<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('shape_customers')]
class Customer
{
	#[ORM\Column]
	public int $credit = 0;

	#[ORM\OneToMany(targetEntity: Basket::class, mappedBy: 'customer')]
	public Collection $baskets;

	public function __construct(#[ORM\Id, ORM\Column(type: 'guid')] public string $id)
	{
		$this->baskets = new ArrayCollection();
	}
}
