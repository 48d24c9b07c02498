<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Depot;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('depot_keepers')]
class Keeper
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $gone;

	#[ORM\Version, ORM\Column(type: 'integer')]
	public int $version;

	#[ORM\ManyToOne(inversedBy: 'keepers')]
	public ?Depot $depot;
}
