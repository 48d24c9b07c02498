<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App\Entity;

use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('counters')]
class Counter
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $n = 0;

	/** @var Collection<int, Invoice> */
	#[ORM\OneToMany(targetEntity: Invoice::class, mappedBy: 'counter')]
	public Collection $invoices;

	public function __construct()
	{
		$this->invoices = new ArrayCollection();
	}
}
