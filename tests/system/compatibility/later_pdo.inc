<?php
/* Runs in a release. Its framework packages get the redislock/pdo of another tree. */
declare(strict_types=1);

use Doctrine\DBAL\Configuration;
use Doctrine\DBAL\Connection;
use Doctrine\DBAL\DriverManager;
use Doctrine\DBAL\Exception\DriverException;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\HasFence;
use RedisLock\Laravel\Writes\Databases;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Faults\CounterDatabase;
use RedisLock\Pdo\Writes\Claim;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Checkpoint\DbalMiddleware;

require __DIR__ . '/applications.inc';

const WRITE = 'UPDATE counters SET n = n + 1 WHERE id = 1';

/** The framework packages use these names only on other objects. */
const NAMESAKES = [
	FenceTable::class => ['check', 'commit', 'driver', 'has', 'inTransaction', 'pdo', 'rollBack', 'send'],
	Claim::class => ['once'],
];

final class Job
{
	use HasFence;
	use Illuminate\Bus\Queueable;
}

/** The members of the classes that the framework packages import, if their source has the member's name. */
function members_in_use(): array
{
	$folders = glob(getenv('TEST_TREE') . '/integrations/{laravel,symfony}/src', GLOB_BRACE);
	$files = array_merge(...array_map(php_files(...), $folders));
	$source = implode("\n", array_map(file_get_contents(...), $files));
	preg_match_all('/^use (RedisLock\\\\Pdo\\\\[\w\\\\]+)/m', $source, $imports);
	$isNamed = fn (string $name) => $name === '__construct' || preg_match("/(->|::)$name\\b/", $source) === 1;
	$members = [];
	foreach (array_unique($imports[1]) as $class) {
		$named = array_filter(members_of($class), $isNamed, ARRAY_FILTER_USE_KEY);
		$members[$class] = array_diff_key($named, array_flip(NAMESAKES[$class] ?? []));
	}
	return $members;
}

/** Each public member, with its parameters and its type. */
function members_of(string $class): array
{
	$class = new ReflectionClass($class);
	$members = array_fill_keys(array_keys($class->getConstants(ReflectionClassConstant::IS_PUBLIC)), [[], '']);
	foreach ($class->getProperties(ReflectionProperty::IS_PUBLIC) as $property) {
		$members[$property->name] = [[], (string) $property->getType()];
	}
	foreach ($class->getMethods(ReflectionMethod::IS_PUBLIC) as $method) {
		$members[$method->name] = [array_map(strval(...), $method->getParameters()), (string) $method->getReturnType()];
	}
	return $members;
}

function use_later_pdo(string $tree, array $members, string $socket): void
{
	$loader = require getenv('TEST_FRAMEWORKS') . '/vendor/autoload.php';
	$loader->setPsr4('RedisLock\\Pdo\\', "$tree/integrations/pdo/src");
	require "$tree/integrations/pdo/tests/Faults/CounterDatabase.php";
	$fileOf = fn (string $class) => (new ReflectionClass($class))->getFileName();
	check(str_starts_with($fileOf(Scope::class), "$tree/integrations/"), 'redislock/pdo is the later one');
	check(!str_starts_with($fileOf(Fenced::class), "$tree/integrations/"), 'the framework package is the old one');

	array_map(check_members(...), array_keys($members), $members);
	laravel_application($socket);
	foreach (['pgsql', 'mysql', 'sqlite'] as $driver) {
		check_laravel(new CounterDatabase($driver));
		check_symfony(new CounterDatabase($driver));
	}
}

function check_members(string $class, array $old): void
{
	$today = members_of($class);
	foreach ($old as $name => [$parameters, $type]) {
		[$now, $typeNow] = $today[$name] ?? [[], 'it is gone'];
		$added = array_splice($now, count($parameters));
		same([$parameters, $type], [[...$now, ...preg_grep('/<required>/', $added)], $typeNow], "$class::$name");
	}
}

function check_laravel(CounterDatabase $database): void
{
	$what = "Laravel on $database->kind";
	config(['database.default' => $database->kind, "database.connections.$database->kind" => $database->settings()]);
	$run = fn (Closure $work) => (new Fenced('a'))->fenceWrites()->handle(new Job(), $work);
	$writes = [
		fn () => DB::update(WRITE),
		fn () => DB::transaction(fn () => DB::transaction(fn () => DB::update(WRITE))),
		fn (Job $job) => $job->fencedTransaction(fn () => DB::update(WRITE)),
	];
	if (method_exists(Fenced::class, 'once')) {
		$writes[] = fn () => array_map(fn () => Fenced::once('id', fn () => DB::update(WRITE)), [1, 2]);
	}
	array_map($run, $writes);
	same(count($writes), $database->committed(), "$what commits");
	same([], Databases::examine(), "$what: the doctor");
	same(0, Artisan::call('redislock:clean-up'), "$what: the clean-up");

	foreach ($writes as $write) {
		$database->pdo->exec('DELETE FROM redislock_fences');
		throws(StaleFenceException::class, fn () => $run(function (Job $job) use ($database, $write): void {
			DB::select('SELECT n FROM counters');
			(new FenceGuard($database->pdo))->claim('a', FenceGuard::MAX_FENCE);
			$write($job);
		}), "$what refuses an overtaken job");
	}
	same(count($writes), $database->committed(), "$what commits nothing of it");
}

/** These frameworks have no DoctrineBundle, so it opens the scope as the package does for a message. */
function check_symfony(CounterDatabase $database): void
{
	$what = "Symfony on $database->kind";
	$db = fenced_dbal($database->settings());
	$scope = Scope::open([$claim = new Claim('a', 5)], ['default']);
	$db->executeStatement(WRITE);
	$db->transactional(fn () => $db->executeStatement(WRITE));
	$hasOnce = method_exists(RedisLock\Symfony\Messenger\MessageLock::class, 'once');
	foreach ($hasOnce ? [1, 2] : [] as $_) {
		$db->transactional(fn () => FencedConnection::of($db->getNativeConnection(), 'default')
			->once($claim, 'id', fn () => $db->executeStatement(WRITE), $db->getTransactionNestingLevel(...)));
	}
	same($hasOnce ? 3 : 2, $database->committed(), "$what commits");

	(new FenceGuard($database->pdo))->claim('a', 6);
	throws(StaleFenceException::class, fn () => $db->executeStatement(WRITE), "$what refuses a write");
	$db->beginTransaction();
	$db->executeStatement(WRITE);
	throws(DriverException::class, $db->commit(...), "$what refuses a commit", 'Fence 5 is stale');
	same($hasOnce ? 3 : 2, $database->committed(), "$what commits neither");
	$scope->close();
}

function fenced_dbal(array $settings): Connection
{
	$middleware = new DbalMiddleware(new Checkpoints());
	$middleware->allowFencing('default', []);
	return DriverManager::getConnection([
		'driver' => "pdo_$settings[driver]",
		$settings['driver'] === 'sqlite' ? 'path' : 'dbname' => $settings['database'],
		'user' => $settings['username'] ?? '',
	] + $settings, (new Configuration())->setMiddlewares([$middleware]));
}
