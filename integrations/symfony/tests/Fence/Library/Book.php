<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Library;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('library_books')]
class Book
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $gone = 0;

	#[ORM\Column(options: ['default' => 'title'])]
	public string $title = 'title';

	#[ORM\Column(options: ['default' => 'summary'])]
	public string $summary = 'summary';

	#[ORM\ManyToOne(inversedBy: 'books')]
	public ?Shelf $shelf = null;

	#[ORM\OneToOne(mappedBy: 'book')]
	public ?Cover $cover = null;
}
