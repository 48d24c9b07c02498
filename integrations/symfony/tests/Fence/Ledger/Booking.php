<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Ledger;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('ledger_bookings')]
class Booking
{
	public function __construct(
		#[ORM\Id, ORM\Column] public int $id,
		#[ORM\ManyToOne(inversedBy: 'paid')] public Wallet $payer,
		#[ORM\ManyToOne(inversedBy: 'received')] public Wallet $payee,
	) {
	}
}
