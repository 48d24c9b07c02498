<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\ORM\Mapping\ClassMetadata;
use Doctrine\ORM\Query\Filter\SQLFilter;

/** Hides lines, as a filter for soft deletion does. */
final class InStock extends SQLFilter
{
	public function addFilterConstraint(ClassMetadata $targetEntity, $targetTableAlias): string
	{
		return $targetEntity->name === Line::class ? "$targetTableAlias.quantity > 0" : '';
	}
}
