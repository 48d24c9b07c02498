<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Bench\Lists\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('wallets')]
class Wallet
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $cents;
}
