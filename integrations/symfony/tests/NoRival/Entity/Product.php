<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\Entity;

use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\Mapping as ORM;
use Symfony\Component\Validator\Constraints as Assert;

#[ORM\Entity, ORM\Table('products')]
class Product
{
	#[ORM\Id, ORM\Column, ORM\GeneratedValue('IDENTITY')]
	public ?int $id = null;

	#[ORM\Column, Assert\Length(max: 8)]
	public string $name = '';

	#[ORM\ManyToOne]
	public ?Image $image = null;

	#[ORM\ManyToOne(inversedBy: 'variants')]
	public ?Product $parent = null;

	/** @var Collection<int, Product> */
	#[ORM\OneToMany(targetEntity: Product::class, mappedBy: 'parent', cascade: ['persist']), Assert\Valid]
	#[ORM\OrderBy(['id' => 'ASC'])]
	public Collection $variants;

	public function __construct()
	{
		$this->variants = new ArrayCollection();
	}

	public function addVariant(Product $variant): void
	{
		$this->variants->add($variant);
		$variant->parent = $this;
	}

	public function removeVariant(Product $variant): void
	{
		$this->variants->removeElement($variant);
		$variant->parent = null;
	}
}
