<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Recipes\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('wallets')]
class Wallet
{
	#[ORM\Id, ORM\Column]
	public int $id;

	public function __construct(
		#[ORM\Column] public int $cents,
	) {
	}
}
