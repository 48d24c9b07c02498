<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('invoices')]
class Invoice
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\ManyToOne]
	public Account $account;

	#[ORM\Column]
	public int $paid;

	#[ORM\Version, ORM\Column(type: 'integer')]
	public int $version;
}
