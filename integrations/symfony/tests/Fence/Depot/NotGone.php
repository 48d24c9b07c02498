<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Depot;

use Doctrine\ORM\Mapping\ClassMetadata;
use Doctrine\ORM\Query\Filter\SQLFilter;

final class NotGone extends SQLFilter
{
	public function addFilterConstraint(ClassMetadata $targetEntity, $targetTableAlias): string
	{
		return $targetEntity->hasField('gone') ? "$targetTableAlias.gone = 0" : '';
	}
}
