<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('shape_tags')]
class Tag
{
	#[ORM\ManyToMany(Basket::class, mappedBy: 'tags')]
	public Collection $baskets;

	#[ORM\ManyToMany(Customer::class), ORM\JoinTable('shape_fans')]
	public Collection $fans;

	public function __construct(#[ORM\Id, ORM\Column(length: 5)] public string $id)
	{
		$this->baskets = new ArrayCollection();
		$this->fans = new ArrayCollection();
	}
}
