<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Depot;

use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('depot_depots')]
class Depot
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $units;

	#[ORM\Column(type: 'json')]
	public array $route;

	#[ORM\Column(type: 'decimal', columnDefinition: 'NUMERIC')]
	public string $tons;

	#[ORM\OneToMany(targetEntity: Crate::class, mappedBy: 'depot')]
	public Collection $crates;

	#[ORM\OneToMany(targetEntity: Keeper::class, mappedBy: 'depot')]
	public Collection $keepers;
}
