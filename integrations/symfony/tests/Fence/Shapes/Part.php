<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;

/** Of a schema that Doctrine can read, but would not create. */
#[ORM\Entity, ORM\Table('shape_parts')]
class Part
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public string $code;

	#[ORM\Column]
	public int $size;

	#[ORM\Column(insertable: false, updatable: false, generated: 'ALWAYS')]
	public int $twice;

	#[ORM\ManyToOne(inversedBy: 'children', fetch: 'EAGER'), ORM\JoinColumn('parent', referencedColumnName: 'code')]
	public ?Part $parent;

	#[ORM\OneToMany(targetEntity: Part::class, mappedBy: 'parent')]
	public Collection $children;
}
