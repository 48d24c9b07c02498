<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Packages\Blog;

use DateTime;
use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;
use Gedmo\Mapping\Annotation as Gedmo;

#[ORM\Entity, ORM\Table('blog_posts'), Gedmo\SoftDeleteable(fieldName: 'deleted')]
#[Gedmo\TranslationEntity(class: Translation::class)]
class Post
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column, Gedmo\Translatable]
	public ?string $title;

	#[ORM\Column]
	public int $views;

	#[ORM\Column, Gedmo\Timestampable(on: 'update')]
	public DateTime $updated;

	#[ORM\Column(nullable: true)]
	public ?DateTime $deleted;

	#[ORM\ManyToOne(inversedBy: 'replies')]
	public ?Post $parent;

	#[ORM\OneToMany(targetEntity: self::class, mappedBy: 'parent')]
	public Collection $replies;
}
