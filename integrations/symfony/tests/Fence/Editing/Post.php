<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Editing;

use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;
use Symfony\Component\Validator\Constraints as Assert;

#[ORM\Entity, ORM\Table('edit_posts'), ORM\HasLifecycleCallbacks]
class Post
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column, Assert\Length(max: 5), Assert\Length(min: 5, groups: ['publish'])]
	public string $title = 'old';

	#[ORM\Column]
	public int $attempts = 0;

	#[ORM\Column]
	public string $pin = '';

	/** A listener turns it into $pin. */
	public ?string $plainPin = null;

	#[ORM\Embedded]
	public Price $price;

	#[ORM\ManyToOne]
	public ?Author $author = null;

	#[ORM\OneToMany(targetEntity: Comment::class, mappedBy: 'post', cascade: ['persist'], orphanRemoval: true)]
	#[Assert\Valid]
	public Collection $comments;

	#[ORM\ManyToMany(targetEntity: Label::class, cascade: ['persist']), ORM\JoinTable('edit_links')]
	public Collection $labels;

	public function __construct()
	{
		$this->comments = new ArrayCollection();
		$this->labels = new ArrayCollection();
		$this->price = new Price(1);
	}

	public function addComment(Comment $comment): void
	{
		$comment->post = $this;
		$this->comments->add($comment);
	}

	public function removeComment(Comment $comment): void
	{
		$comment->post = null;
		$this->comments->removeElement($comment);
	}

	/** Changes an entity that no form shows. */
	public function setSignature(string $name): void
	{
		$this->author->name = $name;
	}

	public function getSignature(): string
	{
		return '';
	}

	#[ORM\PreFlush]
	public function hashPin(): void
	{
		$this->pin = $this->plainPin === null ? $this->pin : md5($this->plainPin);
	}
}
