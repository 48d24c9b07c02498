<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Editing;

use Doctrine\ORM\Mapping as ORM;

/** Its name is encoded in the database. */
#[ORM\Entity, ORM\Table('edit_authors'), ORM\HasLifecycleCallbacks]
class Author
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public string $name;

	#[ORM\Column]
	public int $visits = 0;

	/** Not mapped. A form follows it like an association. */
	public ?Author $mentor = null;

	#[ORM\PostLoad, ORM\PreUpdate, ORM\PostUpdate]
	public function rotate(): void
	{
		$this->name = str_rot13($this->name);
	}
}
