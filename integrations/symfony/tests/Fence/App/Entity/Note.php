<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App\Entity;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity, ORM\Table('notes')]
class Note
{
	#[ORM\Id, ORM\Column, ORM\GeneratedValue('IDENTITY')]
	public ?int $id = null;

	public function __construct(#[ORM\Column(length: 50, unique: true)] public string $body)
	{
	}
}
