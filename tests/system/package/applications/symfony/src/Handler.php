<?php

namespace App;

use Doctrine\DBAL\Connection;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Symfony\Messenger\MessageLock;

final class Handler
{
	public function __construct(private Connection $db)
	{
	}

	public function __invoke(FencedMessage $message, MessageLock $lock): void
	{
		$this->db->transactional(function (Connection $db) use ($lock): void {
			(new FenceGuard($db->getNativeConnection()))->check($lock->name, $lock->fence);
			$db->executeStatement("CREATE TABLE result AS SELECT $lock->fence AS fence");
		});
		passthru('php bin/console redislock ls --held --json >listed.json');
	}
}
