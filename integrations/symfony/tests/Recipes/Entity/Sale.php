<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Recipes\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('sale')]
class Sale
{
	#[ORM\Id, ORM\Column, ORM\GeneratedValue('IDENTITY')]
	public int $id;

	public function __construct(
		#[ORM\Column] public int $cart,
		#[ORM\ManyToOne] public Product $product,
		#[ORM\Column] public int $quantity,
	) {
	}
}
