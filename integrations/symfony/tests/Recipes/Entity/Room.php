<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Recipes\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('room')]
class Room
{
	#[ORM\Id, ORM\Column]
	public int $id;
}
