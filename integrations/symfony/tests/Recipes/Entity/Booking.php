<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Recipes\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('booking')]
class Booking
{
	#[ORM\Id, ORM\Column, ORM\GeneratedValue('IDENTITY')]
	public int $id;

	public function __construct(
		#[ORM\ManyToOne] public Room $room,
		#[ORM\Column(type: 'date_immutable')] public \DateTimeImmutable $arrival,
		#[ORM\Column(type: 'date_immutable')] public \DateTimeImmutable $departure,
	) {
	}
}
