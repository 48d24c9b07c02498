<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('cards')]
class Card
{
	#[ORM\Id, ORM\Column]
	public int $id;

	/** Listener keeps it encoded in the table, and decoded in the entity. */
	#[ORM\Column]
	public string $number;
}
