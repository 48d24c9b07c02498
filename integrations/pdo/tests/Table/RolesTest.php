<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Table;

use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;

/** PostgreSQL's roles and row-level security. The only holder works, or learns the real cause. */
final class RolesTest extends TestCase
{
	use Failures;

	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	private const GRANT = 'GRANT ALL ON redislock_fences TO tenant; ';

	private const SECURE = self::GRANT . 'ALTER TABLE redislock_fences ENABLE ROW LEVEL SECURITY; ';

	private const POLICY = 'CREATE POLICY %s ON redislock_fences FOR %s; ';

	private Server $server;

	private PDO $owner;

	protected function setUp(): void
	{
		$this->server = Server::fresh('pgsql');
		$this->owner = $this->server->connect();
		$this->owner->exec('CREATE ROLE tenant LOGIN; GRANT ALL ON writes TO tenant');
	}

	protected function tearDown(): void
	{
		gc_collect_cycles();
		$this->owner->exec('DROP OWNED BY tenant CASCADE; DROP ROLE tenant; GRANT USAGE ON SCHEMA public TO PUBLIC');
		unset($this->owner);
	}

	/**
	 * A job may switch to a role that has no rights to the fence table. It must switch back, though, or the worker's
	 * next fenced jobs fail, because a job needs those rights in the role with which it starts.
	 */
	#[TestWith(['no rights'])]
	#[TestWith(['row-level security'])]
	#[TestWith(['a schema of its own'])]
	public function testAJobThatTakesARoleWorksAndIsFenced(string $role): void
	{
		if ($role === 'row-level security') {
			$this->owner->exec(self::SECURE);
		} elseif ($role === 'a schema of its own') {
			$this->owner->exec('CREATE SCHEMA AUTHORIZATION tenant');
			Schema::create($this->owner, 'tenant.redislock_fences');
			$this->owner->exec('GRANT ALL ON tenant.redislock_fences TO tenant');
		}
		$job = new Job($this->server->connect(), 5);
		$steps = [
			fn () => $job->transaction('SET LOCAL ROLE tenant', self::WRITE),
			fn () => $job->run('SET ROLE tenant', self::WRITE),
			fn () => $job->transaction(self::WRITE),
			fn () => $job->transaction(self::WRITE, 'SET TRANSACTION READ ONLY'),
			fn () => $job->run("DO 'BEGIN " . self::WRITE . "; END'"),
			fn () => $job->run('BEGIN', self::WRITE, 'COMMIT'),
			fn () => $job->underFence(function () use ($job): void {
				$job->run('BEGIN');
				$row = new IdRow(uniqid(), $job->claim->fence);
				$job->fenced->onceFor($row, fn () => $job->run(self::WRITE), fn () => 1);
				$job->run('COMMIT');
			}),
		];
		array_map(fn ($step) => $step(), $steps);
		$this->assertSame([7, 'tenant'], [$this->value(), $job->run('SELECT current_user')]);
		$ids = $this->owner->query('SELECT COUNT(*) FROM redislock_fences WHERE length(resource) > 64')->fetchColumn();
		$this->assertSame($role === 'a schema of its own' ? 0 : 1, $ids, 'tenants with own tables share no ids');

		(new FenceGuard($this->owner))->claim('a', 6);
		foreach ($steps as $step) {
			$this->assertFails(StaleFenceException::class, 'has recorded fencing token 6,', $step);
		}
		$this->assertSame([7, false], [$this->value(), $job->pdo->inTransaction()]);
		$this->assertSame([], self::findings($this->owner));
	}

	/** The worker switches to a tenant's role, and so to its table, between two jobs. */
	public function testTheNextJobIsNotCheckedUnderTheRoleOfTheLast(): void
	{
		$this->owner->exec('CREATE SCHEMA AUTHORIZATION tenant');
		Schema::create($this->owner, 'tenant.redislock_fences');
		$this->owner->exec('GRANT ALL ON tenant.redislock_fences TO tenant');
		$last = new Job($this->server->connect(), 5);
		$last->transaction('SET LOCAL ROLE tenant', self::WRITE);

		$last->pdo->exec('SET ROLE tenant');
		$next = new Job($last->pdo, 6);
		$next->fenced = $last->fenced;
		$next->transaction(self::WRITE);
		$this->assertSame(2, $this->value());
	}

	/** The tenant's table has never heard of the successor, who claimed before it took the role. */
	public function testAJobInACallersTransactionClaimsBeforeItTakesARole(): void
	{
		$this->owner->exec('CREATE SCHEMA AUTHORIZATION tenant');
		Schema::create($this->owner, 'tenant.redislock_fences');
		$this->owner->exec('GRANT ALL ON tenant.redislock_fences TO tenant');
		(new Job($this->server->connect(), 6))->transaction('SET LOCAL ROLE tenant', self::WRITE);

		$job = new Job($this->server->connect(), 5);
		$job->pdo->beginTransaction();
		try {
			$write = fn () => $job->run('SET LOCAL ROLE tenant', self::WRITE);
			$this->assertFails(StaleFenceException::class, 'token 6,', $write);
		} finally {
			$job->pdo->commit();
		}
		$this->assertSame(1, $this->value());
	}

	/** The first role has no right to the tenant's table, so the check must not return to it. */
	public function testAJobThatTakesATenantsRoleAndThenItsSchema(): void
	{
		$this->owner->exec('CREATE SCHEMA private; CREATE ROLE inner_role; GRANT inner_role TO tenant; ' . self::GRANT);
		Schema::create($this->owner, 'private.redislock_fences');
		$this->owner->exec('ALTER ROLE tenant NOINHERIT; GRANT USAGE ON SCHEMA private TO inner_role;
			GRANT ALL ON private.redislock_fences, writes TO inner_role');
		try {
			$job = new Job($this->logIn(), 5);
			$job->transaction('SET LOCAL ROLE inner_role', 'SET LOCAL search_path TO private, public', self::WRITE);
			$this->assertSame(1, $this->value());
		} finally {
			$this->owner->exec('DROP SCHEMA private CASCADE; DROP OWNED BY inner_role; DROP ROLE inner_role');
		}
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testARoleThatAFunctionSetsIsToldTheCause(bool $isLocal): void
	{
		$setRole = "PERFORM set_config(''ro'' || ''le'', ''tenant'', " . var_export($isLocal, true) . ')';
		$this->owner->exec(self::SECURE . "
			CREATE FUNCTION enter() RETURNS void LANGUAGE plpgsql AS 'BEGIN $setRole; END';
			ALTER FUNCTION enter OWNER TO tenant");
		$job = new Job($this->server->connect(), 5);
		$job->run($isLocal ? 'SELECT 1' : 'SELECT enter()');
		$write = fn () => $job->transaction('SELECT enter()', self::WRITE);
		$this->assertFails(CannotFenceException::class, 'Row-level security hides', $write);
		$this->assertSame([0, null], [$this->value(), $job->claim->refusal]);
	}

	public function testAUserWhosePoliciesAllowNoLock(): void
	{
		$this->owner->exec(self::SECURE . sprintf(self::POLICY, 'reads', 'SELECT USING (true)')
			. sprintf(self::POLICY, 'inserts', 'INSERT WITH CHECK (true)'));
		$write = fn () => (new Job($this->logIn(), 5))->run(self::WRITE);
		$this->assertFails(CannotFenceException::class, 'Row-level security hides', $write);
		$findings = self::findings($this->logIn());
		$this->assertStringContainsString('row-level security', $findings['problem fence-table-unusable']);
		$this->assertFails(CannotFenceException::class, 'add a policy for this role alone', $write);

		$this->owner->exec(sprintf(self::POLICY, 'everything', 'ALL USING (true)'));
		$write();
		$this->assertSame(1, $this->value());
		$this->assertSame(['warning fence-table-row-security'], array_keys(self::findings($this->logIn())));
	}

	#[TestWith([self::SECURE, PDOException::class, 'row-level security'])]
	#[TestWith(['GRANT SELECT, INSERT ON redislock_fences TO tenant', PDOException::class, 'permission denied'])]
	public function testAUserWhoCannotClaim(string $rights, string $class, string $cause): void
	{
		$this->owner->exec($rights);
		$this->assertFails($class, $cause, fn () => (new Job($this->logIn(), 5))->run(self::WRITE));
		$this->assertFails($class, $cause, fn () => (new FenceGuard($this->logIn()))->claim('a', 5));
		$this->assertStringContainsString($cause, self::findings($this->logIn())['problem fence-table-unusable']);
	}

	public function testAUserWhoCannotUseTheSchema(): void
	{
		$this->owner->exec(self::GRANT . 'REVOKE USAGE ON SCHEMA public FROM PUBLIC');
		$job = new Job($this->logIn(), 5);
		$this->assertFails(CannotFenceException::class, 'USAGE', fn () => $job->run('SELECT 1'));
	}

	public function testAnOwnerWhomNoPolicyBindsStillLearnsOfALostClaim(): void
	{
		$this->owner->exec(self::SECURE);
		($job = new Job($this->server->connect(), 5))->run(self::WRITE);
		$this->owner->exec('DELETE FROM redislock_fences');
		$this->assertFails(StaleFenceException::class, 'recorded is missing', fn () => $job->run(self::WRITE));
	}

	/** A framework only retries a job whose loss or conflict it can recognize. */
	public function testAPolicyThatHidesNothingIsNotBlamedForAConflictOrASuccessor(): void
	{
		$this->owner->exec(self::SECURE . sprintf(self::POLICY, 'everything', 'ALL USING (true)'));
		$job = new Job($this->logIn(), 5);
		$job->run('BEGIN ISOLATION LEVEL SERIALIZABLE', 'SELECT SUM(value) FROM writes', self::WRITE);
		$this->owner->exec('BEGIN ISOLATION LEVEL SERIALIZABLE;
			UPDATE writes SET value = (SELECT SUM(value) FROM writes) WHERE id = 2; COMMIT');
		$this->assertFails(PDOException::class, '40001', fn () => $job->run('COMMIT'));
		$job->transaction(self::WRITE);

		(new FenceGuard($this->owner))->claim('a', 6);
		$this->assertFails(StaleFenceException::class, 'token 6,', fn () => $job->run(self::WRITE));
		$this->assertSame(1, $this->value());
	}

	private function logIn(): PDO
	{
		return new PDO(str_replace('user=redislock', 'user=tenant;options=-clock_timeout=20s', $this->server->dsn));
	}

	private function value(): int
	{
		return $this->owner->query('SELECT value FROM writes WHERE id = 1')->fetchColumn();
	}
}
