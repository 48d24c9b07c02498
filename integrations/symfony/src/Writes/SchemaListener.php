<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Exception\ConnectionException;
use Doctrine\DBAL\Platforms\SQLitePlatform;
use Doctrine\DBAL\Schema\Column;
use Doctrine\DBAL\Schema\PrimaryKeyConstraint;
use Doctrine\DBAL\Schema\Schema;
use Doctrine\DBAL\Schema\SchemaEditor;
use Doctrine\DBAL\Schema\Table;
use Doctrine\DBAL\Types\Types;
use Doctrine\ORM\Tools\Event\GenerateSchemaEventArgs;
use RedisLock\Pdo\FenceGuard;
use ReflectionObject;

/**
 * Makes the fence table part of Doctrine's schema, so that migrations create it and never drop it.
 *
 * The table joins the schema once the application's services use a locked message, a LockStamp, Fenced or Once, or when
 * the application sets fence_connections or fence_writes: true.
 *
 * @internal
 */
final class SchemaListener
{
	private const TABLE = FenceGuard::DEFAULT_TABLE;
	private const LENGTHS = ['resource' => FenceGuard::MAX_RESOURCE_LENGTH];

	public function __construct(private readonly Databases $databases)
	{
	}

	public function postGenerateSchema(GenerateSchemaEventArgs $event): void
	{
		$connection = $event->getEntityManager()->getConnection();
		if ($event->getSchema()->hasTable(self::TABLE) || !$this->belongsTo($connection)) {
			return;
		}
		// Use exactly the columns of Schema::sql(), or Doctrine would alter the table.
		$number = $connection->getDatabasePlatform() instanceof SQLitePlatform ? Types::INTEGER : Types::BIGINT;
		$columns = ['resource' => Types::BINARY, 'fence' => $number, 'checks' => $number];
		// Replace the schema where that is possible, because DBAL 4.5 deprecates changing a schema in place.
		if (class_exists(SchemaEditor::class) && (new ReflectionObject($event))->hasMethod('setSchema')) {
			$event->setSchema($event->getSchema()->edit()->addTable(self::table($columns))->create());
		} else {
			self::addTable($event->getSchema(), $columns);
		}
	}

	/** @param array<non-empty-string, string> $columns their types */
	private static function table(array $columns): Table
	{
		$table = Table::editor()->setUnquotedName(self::TABLE)->setOptions(['engine' => 'InnoDB']);
		foreach ($columns as $name => $type) {
			$column = Column::editor()->setUnquotedName($name)->setTypeName($type);
			$table->addColumn($column->setLength(self::LENGTHS[$name] ?? null)->create());
		}
		$key = PrimaryKeyConstraint::editor()->setUnquotedColumnNames('resource')->create();
		return $table->setPrimaryKeyConstraint($key)->create();
	}

	/** @param array<string, string> $columns their types */
	private static function addTable(Schema $schema, array $columns): void
	{
		$table = $schema->createTable(self::TABLE)->addOption('engine', 'InnoDB');
		foreach ($columns as $name => $type) {
			$table->addColumn($name, $type, ['length' => self::LENGTHS[$name] ?? null]);
		}
		$table->setPrimaryKey(['resource']);
	}

	/**
	 * Whether the connection's schema should have the table. It should if the application needs the table or the
	 * database already has it, unless schema_filter hides the table.
	 */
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
			// Tolerate an unreachable database, because Doctrine can print the SQL for a new schema without one.
			return false;
		}
	}
}
