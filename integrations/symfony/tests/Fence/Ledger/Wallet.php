<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Ledger;

use DateTime;
use DateTimeZone;
use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;

/** Its properties have other types than Doctrine loads, and its getter localizes a date once. */
#[ORM\Entity, ORM\Table('ledger_wallets')]
class Wallet
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column(type: 'bigint')]
	public string $cents;

	#[ORM\Column(type: 'decimal', precision: 8, scale: 2)]
	public float $rate;

	#[ORM\Column(type: 'smallint')]
	public bool $frozen;

	#[ORM\Column]
	public DateTime $due;

	#[ORM\OneToMany(targetEntity: Booking::class, mappedBy: 'payer', cascade: ['persist'], orphanRemoval: true)]
	public Collection $paid;

	#[ORM\OneToMany(targetEntity: Booking::class, mappedBy: 'payee', cascade: ['persist'])]
	public Collection $received;

	private bool $isLocal = false;

	public function localDue(): string
	{
		if (!$this->isLocal) {
			$this->due->setTimezone(new DateTimeZone('Asia/Tokyo'));
			$this->isLocal = true;
		}
		return $this->due->format('H:i e');
	}
}
