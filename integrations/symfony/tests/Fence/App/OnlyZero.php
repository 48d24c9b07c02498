<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Doctrine\ORM\Mapping\ClassMetadata;
use Doctrine\ORM\Query\Filter\SQLFilter;

/** Hides a counter once it has changed, as a filter for archived rows would. */
final class OnlyZero extends SQLFilter
{
	public function addFilterConstraint(ClassMetadata $targetEntity, $targetTableAlias): string
	{
		return $targetEntity->hasField('n') ? "$targetTableAlias.n = {$this->getParameter('zero')}" : '';
	}
}
