<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Ledger;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('ledger_budgets')]
class Budget
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $cents;

	#[ORM\Column(type: 'integer'), ORM\Version]
	public int $version;
}
