<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Converted;

use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;
use RedisLock\Symfony\Tests\Fence\App\Entity\State;

/** Most of its properties have another type than Doctrine gives their columns. */
#[ORM\Entity, ORM\Table('converted_accounts'), ORM\InheritanceType('SINGLE_TABLE')]
#[ORM\DiscriminatorColumn('kind'), ORM\DiscriminatorMap(['plain' => Account::class, 'savings' => Savings::class])]
class Account
{
	#[ORM\Id, ORM\Column(type: 'integer')]
	public string $id = '1';

	#[ORM\Column(type: 'integer'), ORM\Version]
	public string $version;

	#[ORM\Column(type: 'decimal', precision: 9, scale: 2)]
	public float $credit = 100.0;

	#[ORM\Column(type: 'integer')]
	public float $points = 3.0;

	#[ORM\Column(type: 'smallint')]
	public bool $isActive = true;

	#[ORM\Column(type: 'boolean')]
	public int $isVerified = 1;

	#[ORM\Column(type: 'string', length: 10)]
	public int|string $code = '007';

	#[ORM\Column]
	public State $state = State::Open;

	#[ORM\Column(type: 'integer', nullable: true)]
	public string $uninitialized;

	#[ORM\Embedded]
	public Overdraft $overdraft;

	/** @var Collection<int, self> */
	#[ORM\ManyToMany(self::class), ORM\JoinTable('converted_payees')]
	public Collection $payees;

	public function __construct(#[ORM\Column(type: 'integer')] public readonly string $branch = '12')
	{
		$this->overdraft = new Overdraft();
		$this->payees = new ArrayCollection();
	}
}
