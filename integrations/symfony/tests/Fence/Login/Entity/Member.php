<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Login\Entity;

use Deprecated;
use Doctrine\ORM\Mapping as ORM;
use Symfony\Component\Security\Core\User\PasswordAuthenticatedUserInterface;
use Symfony\Component\Security\Core\User\UserInterface;

/** A user whose password Symfony compares itself. */
#[ORM\Entity, ORM\Table('members'), ORM\InheritanceType('SINGLE_TABLE'), ORM\DiscriminatorColumn('kind')]
#[ORM\DiscriminatorMap(['plain' => Member::class, 'hashed' => HashedMember::class, 'stamped' => StampedMember::class])]
class Member implements UserInterface, PasswordAuthenticatedUserInterface
{
	#[ORM\Id, ORM\Column]
	public string $name;

	#[ORM\Column(nullable: true)]
	public ?string $password;

	#[ORM\Embedded(columnPrefix: false)]
	public Counts $counts;

	/** Only some tests make this a version column. */
	#[ORM\Column]
	public int $version;

	public function getPassword(): string
	{
		return $this->password;
	}

	public function getUserIdentifier(): string
	{
		return $this->name;
	}

	public function getRoles(): array
	{
		return $this->counts->credits < 0 ? [] : ['ROLE_ALLOWED_TO_SWITCH'];
	}

	#[Deprecated]
	public function eraseCredentials(): void
	{
	}
}
