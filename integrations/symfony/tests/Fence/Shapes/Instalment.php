<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\ORM\Mapping as ORM;

/** Refers to a versioned entity, and has a value that the reload cannot replace. */
#[ORM\Entity, ORM\Table('shape_instalments')]
class Instalment
{
	#[ORM\Embedded]
	public readonly Progress $progress;

	public function __construct(
		#[ORM\Id, ORM\Column] public int $id,
		#[ORM\ManyToOne] public Contract $contract,
		#[ORM\Column] public string $comment = '',
	) {
		$this->progress = new Progress();
	}
}
