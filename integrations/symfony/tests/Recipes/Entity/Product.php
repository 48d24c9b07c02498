<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Recipes\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('product')]
class Product
{
	#[ORM\Id, ORM\Column]
	public int $id;

	public function __construct(
		#[ORM\Column] public string $name,
		#[ORM\Column] public int $stock,
	) {
	}
}
