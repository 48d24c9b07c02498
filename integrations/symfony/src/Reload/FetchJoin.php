<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Doctrine\ORM\Query;
use Doctrine\ORM\Query\AST\Join;
use Doctrine\ORM\Query\AST\JoinAssociationDeclaration;
use Doctrine\ORM\Query\AST\SelectStatement;

/**
 * Recognizes a query whose conditions only choose the owners of a collection, such as the open orders with their lines.
 * Such a collection is complete, so it can be reloaded even if the query no longer selects its owner.
 *
 * @internal
 */
final class FetchJoin
{
	/** Returns false if in doubt. */
	public static function isComplete(Query $query, string $field): bool
	{
		$isCut = $query->getMaxResults() !== null || $query->getFirstResult() > 0;
		$isRewritten = $query->getHint(Query::HINT_CUSTOM_TREE_WALKERS)
			|| $query->getHint(Query::HINT_CUSTOM_OUTPUT_WALKER);
		$select = $isCut || $isRewritten ? null : $query->getAST();
		if (!$select instanceof SelectStatement || $select->groupByClause !== null || $select->havingClause !== null) {
			return false;
		}
		$fetched = array_column($select->selectClause->selectExpressions, 'expression');
		if (array_filter($fetched, is_string(...)) !== $fetched) {
			return false;
		}
		// The aliases of the members, and of the outer joins that depend on them.
		$aliases = [];
		$joins = array_column($select->fromClause->identificationVariableDeclarations, 'joins');
		foreach (array_merge(...$joins) as $join) {
			$target = $join->joinAssociationDeclaration;
			$isMember = $target instanceof JoinAssociationDeclaration
				&& $target->joinAssociationPathExpression->associationField === $field
				&& in_array($target->aliasIdentificationVariable, $fetched, true);
			$isDependent = self::mentions($join, $aliases);
			if (
				($isMember && $join->conditionalExpression !== null)
				|| ($isDependent && $join->joinType === Join::JOIN_TYPE_INNER)
			) {
				return false;
			}
			if ($isMember || $isDependent) {
				$aliases[] = $target->aliasIdentificationVariable;
			}
		}
		return $aliases !== [] && !self::mentions($select->whereClause, $aliases);
	}

	/**
	 * @param list<string> $aliases
	 * @param array<int, true> $seen by object id, because the node of an application's function may have a cycle
	 */
	private static function mentions(mixed $node, array $aliases, array &$seen = []): bool
	{
		if (is_object($node) && !isset($seen[spl_object_id($node)])) {
			$seen[spl_object_id($node)] = true;
			$node = get_mangled_object_vars($node);
		}
		foreach (is_array($node) ? $node : [] as $child) {
			if (self::mentions($child, $aliases, $seen)) {
				return true;
			}
		}
		return in_array($node, $aliases, true);
	}
}
