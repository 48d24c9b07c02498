<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Bench;

use DateTimeImmutable;
use Doctrine\ORM\Mapping as ORM;

/** Has columns that must be converted to be compared. */
#[ORM\Entity, ORM\Table('accounts')]
class Account
{
	#[ORM\Column]
	public int $n = 0;

	#[ORM\Column(length: 50)]
	public string $name = 'Ada Lovelace';

	#[ORM\Column(type: 'decimal', precision: 12, scale: 2)]
	public string $credit = '12.50';

	#[ORM\Column]
	public bool $isActive = true;

	/** @var array<string, string> */
	#[ORM\Column]
	public array $settings = ['language' => 'en'];

	#[ORM\Column]
	public DateTimeImmutable $opened;

	#[ORM\ManyToOne]
	public ?Account $parent = null;

	public function __construct(#[ORM\Id, ORM\Column] public int $id)
	{
		$this->opened = new DateTimeImmutable('2030-01-02 03:04:05');
	}
}
