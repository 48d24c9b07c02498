<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App\Entity;

use DateTimeImmutable;
use Doctrine\ORM\Mapping as ORM;

/** Has one property of each kind that the identity map must bring up to date. */
#[ORM\Entity, ORM\Table('invoices'), ORM\HasLifecycleCallbacks]
class Invoice
{
	#[ORM\Column(type: 'integer'), ORM\Version]
	public int $version;

	#[ORM\Column]
	public State $state = State::Open;

	#[ORM\Column(nullable: true)]
	public ?DateTimeImmutable $due = null;

	/** @var list<string> */
	#[ORM\Column]
	public array $tags = [];

	#[ORM\Embedded]
	public Money $total;

	public int $loads = 0;

	public function __construct(
		#[ORM\Id, ORM\Column(length: 10)] public readonly string $series,
		#[ORM\Id, ORM\Column] public readonly int $number,
		#[ORM\ManyToOne(inversedBy: 'invoices')] public ?Counter $counter = null,
		#[ORM\Column] public readonly string $author = 'shop',
	) {
		$this->total = new Money(100, 'EUR');
	}

	#[ORM\PostLoad]
	public function countLoad(): void
	{
		$this->loads++;
	}
}
