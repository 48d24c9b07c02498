<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Doctrine\ORM\EntityManagerInterface;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;

final class Handlers
{
	public function __construct(private readonly EntityManagerInterface $entities)
	{
	}

	#[AsMessageHandler(priority: 1)]
	public function first(Work $work): mixed
	{
		return $work->run(0, $this->entities->getConnection(), $this->entities);
	}

	#[AsMessageHandler]
	public function second(Work $work): mixed
	{
		return $work->run(1, $this->entities->getConnection(), $this->entities);
	}
}
