<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Webhook\Entity;

use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('wallets'), ORM\Cache('NONSTRICT_READ_WRITE')]
class Wallet
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $cents;

	#[ORM\OneToMany(targetEntity: Receipt::class, mappedBy: 'wallet'), ORM\Cache('NONSTRICT_READ_WRITE')]
	public Collection $receipts;
}
