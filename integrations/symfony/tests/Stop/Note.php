<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Stop;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity]
#[ORM\Table('stop_notes')]
class Note
{
	#[ORM\Id]
	#[ORM\Column]
	public string $id;

	public function __construct()
	{
		$this->id = bin2hex(random_bytes(8));
	}
}
