<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Manual;

use Doctrine\ORM\Mapping as ORM;

#[ORM\Entity]
#[ORM\Table('job')]
class Job
{
	#[ORM\Id]
	#[ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $accountId;

	#[ORM\Column]
	public string $status;
}
