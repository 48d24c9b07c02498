<?php
declare(strict_types=1);

// In a folder of their own, because Doctrine loads every file beside its entities.

namespace RedisLock\Tests\Withdrawals\Symfony;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('accounts')]
class Account
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $cents;
}

#[ORM\Entity, ORM\Table('audit')]
class Audit
{
	public function __construct(#[ORM\Id, ORM\Column] public string $id, #[ORM\Column] public int $number)
	{
	}
}
