<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Login\Entity;

use Doctrine\ORM\Mapping as ORM;
use Symfony\Component\Security\Core\User\EquatableInterface;
use Symfony\Component\Security\Core\User\UserInterface;

/** Its sessions end when its stamp changes, whatever the password. */
#[ORM\Entity]
class StampedMember extends Member implements EquatableInterface
{
	public function isEqualTo(UserInterface $user): bool
	{
		return $user->counts->stamp === $this->counts->stamp;
	}
}
