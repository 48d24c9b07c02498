<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Exception\ConnectionException;
use Doctrine\DBAL\Platforms\SQLitePlatform;
use Doctrine\DBAL\Schema\PrimaryKeyConstraint;
use Doctrine\DBAL\Types\Types;
use Doctrine\ORM\Tools\Event\GenerateSchemaEventArgs;
use RedisLock\Pdo\FenceGuard;

/**
 * Makes the fence table part of Doctrine's schema, so that migrations create it and never drop it.
 *
 * @internal
 */
final class SchemaListener
{
	private const TABLE = FenceGuard::DEFAULT_TABLE;

	public function __construct(private readonly Databases $databases)
	{
	}

	public function postGenerateSchema(GenerateSchemaEventArgs $event): void
	{
		$connection = $event->getEntityManager()->getConnection();
		if ($event->getSchema()->hasTable(self::TABLE) || !$this->belongsTo($connection)) {
			return;
		}
		// Exactly the columns of Schema::sql(), or Doctrine would alter the table.
		$number = $connection->getDatabasePlatform() instanceof SQLitePlatform ? Types::INTEGER : Types::BIGINT;
		$table = $event->getSchema()->createTable(self::TABLE);
		$table->addOption('engine', 'InnoDB');
		$table->addColumn('resource', Types::BINARY, ['length' => FenceGuard::MAX_RESOURCE_LENGTH]);
		$table->addColumn('fence', $number);
		$table->addColumn('checks', $number);
		if (class_exists(PrimaryKeyConstraint::class)) {
			$key = PrimaryKeyConstraint::editor()->setUnquotedColumnNames('resource')->create();
			$table->addPrimaryKeyConstraint($key);
		} else {
			$table->setPrimaryKey(['resource']);
		}
	}

	/** An application that neither has the table nor asks for it keeps its schema. */
	private function belongsTo(Connection $connection): bool
	{
		// Doctrine does not see a table that schema_filter hides, and would create it again in each migration.
		if (!$connection->getConfiguration()->getSchemaAssetsFilter()(self::TABLE)) {
			return false;
		}
		try {
			return $this->databases->needsTable($connection)
				|| $connection->createSchemaManager()->tablesExist([self::TABLE]);
		} catch (ConnectionException) {
			// The SQL for a new schema can be printed without a database.
			return false;
		}
	}
}
