<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Webhook\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('receipts'), ORM\Cache('NONSTRICT_READ_WRITE')]
class Receipt
{
	public function __construct(
		#[ORM\Id, ORM\Column]
		public int $id,
		#[ORM\ManyToOne(inversedBy: 'receipts')]
		public ?Wallet $wallet = null,
	) {
	}
}
