<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App\Entity;

use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;

/** Has the associations that an invoice lacks, and another entity as its id. */
#[ORM\Entity, ORM\Table('cards')]
class Card
{
	#[ORM\Id, ORM\OneToOne]
	public Counter $counter;

	#[ORM\ManyToOne(inversedBy: 'children'), ORM\JoinColumn(referencedColumnName: 'counter_id', onDelete: 'SET NULL')]
	public ?Card $parent = null;

	/** @var Collection<int, Card> */
	#[ORM\OneToMany(targetEntity: Card::class, mappedBy: 'parent', orphanRemoval: true)]
	public Collection $children;

	/** @var Collection<int, Note> */
	#[ORM\ManyToMany(Note::class), ORM\JoinTable('card_notes')]
	#[ORM\JoinColumn('card_id', referencedColumnName: 'counter_id', onDelete: 'CASCADE')]
	public Collection $notes;
}
