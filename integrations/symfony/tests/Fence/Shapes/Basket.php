<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use DateTime;
use DateTimeImmutable;
use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;
use RedisLock\Symfony\Tests\Fence\App\Entity\Money;
use RedisLock\Symfony\Tests\Fence\App\Entity\State;

/** Has each kind of column and collection. The databases return most of these values in another spelling. */
#[ORM\Entity, ORM\Table('shape_baskets'), ORM\HasLifecycleCallbacks]
class Basket
{
	#[ORM\Column('`order`')]
	public int $number = 1;

	#[ORM\Column(nullable: true)]
	public ?string $name = '1e1';

	#[ORM\Column(type: 'decimal', precision: 12, scale: 2)]
	public string $price = '9.995';

	#[ORM\Column]
	public float $weight = 0.1 + 0.2;

	#[ORM\Column(type: 'json', options: ['jsonb' => true])]
	public array $data = ['long' => 1.0, 'b' => ['é', null]];

	#[ORM\Column]
	public bool $paid = false;

	#[ORM\Column]
	public State $state = State::Open;

	#[ORM\Column(length: 5, options: ['fixed' => true])]
	public string $code = 'ab';

	#[ORM\Column(type: 'guid')]
	public string $token = '0F8FAD5B-D9CB-469F-A165-70867728950E';

	#[ORM\Column(type: 'blob')]
	public mixed $picture = 'bytes';

	#[ORM\Column(type: 'salted', length: 50)]
	public string $secret = 'secret';

	#[ORM\Column]
	public DateTime $due;

	#[ORM\Column(type: 'datetimetz_immutable')]
	public DateTimeImmutable $sent;

	#[ORM\Embedded]
	public Money $total;

	#[ORM\OneToMany(targetEntity: Line::class, mappedBy: 'basket', cascade: ['persist'], orphanRemoval: true)]
	public Collection $lines;

	#[ORM\OneToMany(targetEntity: Slot::class, mappedBy: 'basket', indexBy: 'place')]
	public Collection $slots;

	#[ORM\ManyToMany(Tag::class, inversedBy: 'baskets'), ORM\JoinTable('shape_links'), ORM\OrderBy(['id' => 'DESC'])]
	public Collection $tags;

	#[ORM\OneToMany(targetEntity: Contract::class, mappedBy: 'basket')]
	public Collection $contracts;

	public int $loads = 0;

	public function __construct(
		#[ORM\Id, ORM\Column] public readonly int $id,
		#[ORM\ManyToOne(inversedBy: 'baskets'), ORM\JoinColumn(onDelete: 'SET NULL')] public ?Customer $customer,
	) {
		$this->due = new DateTime('2030-01-02 03:04:05.678');
		$this->sent = new DateTimeImmutable('2030-01-02 03:04:05+05:30');
		$this->total = new Money(100, 'EUR');
		$this->lines = new ArrayCollection();
		$this->slots = new ArrayCollection();
		$this->tags = new ArrayCollection();
		$this->contracts = new ArrayCollection();
	}

	#[ORM\PostLoad]
	public function countLoad(): void
	{
		$this->loads++;
	}
}
