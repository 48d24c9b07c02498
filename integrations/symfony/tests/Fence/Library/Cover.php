<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Library;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('library_covers')]
class Cover
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\OneToOne(inversedBy: 'cover')]
	public ?Book $book = null;
}
