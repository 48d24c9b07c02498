<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('images')]
class Image
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public string $file;
}
