<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Editing;

use Doctrine\ORM\Mapping as ORM;
use Symfony\Component\Validator\Constraints as Assert;

#[ORM\Entity, ORM\Table('edit_comments')]
class Comment
{
	#[ORM\Id, ORM\Column, ORM\GeneratedValue('IDENTITY')]
	public ?int $id = null;

	#[ORM\ManyToOne(inversedBy: 'comments')]
	public ?Post $post = null;

	public function __construct(#[ORM\Column, Assert\Length(max: 5)] public string $text = '')
	{
	}
}
