<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Depot;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('depot_crates')]
class Crate
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $gone;

	#[ORM\ManyToOne(inversedBy: 'crates')]
	public ?Depot $depot;

	#[ORM\ManyToOne(fetch: 'EAGER')]
	public ?Keeper $keeper;
}
