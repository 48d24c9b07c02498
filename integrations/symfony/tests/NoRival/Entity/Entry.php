<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('entries')]
class Entry
{
	#[ORM\Id, ORM\Column, ORM\GeneratedValue('IDENTITY')]
	public ?int $id = null;

	public function __construct(
		#[ORM\ManyToOne(inversedBy: 'entries')] public Account $account,
		#[ORM\Column] public int $cents,
	) {
	}
}
