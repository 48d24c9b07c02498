<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Editing;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('edit_labels'), ORM\ChangeTrackingPolicy('DEFERRED_EXPLICIT')]
class Label
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $uses = 0;
}
