<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Editing;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity(readOnly: true), ORM\Table('edit_rates')]
class Rate
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $percent = 0;
}
