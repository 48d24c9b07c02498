<?php
/* The transaction of examples/locked-transaction.php ends under its lock, however it ends. */
declare(strict_types=1);

$db = new class ('sqlite::memory:') extends PDO {
	public $held = [];

	public function commit(): bool
	{
		parent::commit();
		return $this->held['commit'] = (new RedisLock\Client())->inspect('room:7')['held'];
	}

	public function rollBack(): bool
	{
		parent::rollBack();
		return $this->held['rollback'] = (new RedisLock\Client())->inspect('room:7')['held'];
	}
};
$run = fn ($work) => lockedTransaction($db, 'room:7', $work);
$run(fn () => null);
throws(DomainException::class, fn () => $run(fn () => throw new DomainException()), 'the work fails');
same(['commit' => true, 'rollback' => true], $db->held, 'both end under the lock');
$db->beginTransaction();
throws(PDOException::class, fn () => $run(fn () => null), 'inside another transaction');
same(false, (new RedisLock\Client())->inspect('room:7')['held'], 'the lock is free afterwards');
