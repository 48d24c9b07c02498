<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Library;

use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;

/** A flush looks at it, and at its collection, only after persist(). */
#[ORM\Entity, ORM\Table('library_shelves'), ORM\ChangeTrackingPolicy('DEFERRED_EXPLICIT')]
class Shelf
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\OneToMany(targetEntity: Book::class, mappedBy: 'shelf', indexBy: 'id'), ORM\OrderBy(['id' => 'DESC'])]
	public Collection $books;
}
