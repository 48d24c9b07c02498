<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\Entity;

use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;
use Symfony\Component\Validator\Constraints as Assert;

#[ORM\Entity, ORM\Table('accounts'), ORM\HasLifecycleCallbacks]
class Account
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $cents;

	#[ORM\Column, Assert\Length(max: 8)]
	public string $name;

	/** Only SQL changes it, so a later lock finds the entity outdated. */
	#[ORM\Column]
	public int $visits;

	#[ORM\Column]
	public int $revisions;

	/** @var Collection<int, Entry> */
	#[ORM\OneToMany(targetEntity: Entry::class, mappedBy: 'account', cascade: ['persist'], orphanRemoval: true)]
	#[ORM\OrderBy(['id' => 'ASC'])]
	public Collection $entries;

	#[ORM\PreUpdate]
	public function countRevision(): void
	{
		$this->revisions++;
	}
}
