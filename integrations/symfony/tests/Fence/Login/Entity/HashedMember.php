<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Login\Entity;

use Doctrine\ORM\Mapping as ORM;

/** Stores only a checksum of its password in the session, which Symfony accepts since 7.3. */
#[ORM\Entity]
class HashedMember extends Member
{
	/** @return array<string, string> */
	public function __serialize(): array
	{
		return ['name' => $this->name, 'password' => hash('crc32c', $this->password)];
	}
}
