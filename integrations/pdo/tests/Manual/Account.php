<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Manual;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity]
#[ORM\Table('writes')]
class Account
{
	#[ORM\Id]
	#[ORM\Column]
	public int $id;

	#[ORM\Column('value')]
	public int $cents;
}
