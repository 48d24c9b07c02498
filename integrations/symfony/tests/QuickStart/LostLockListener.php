<?php

declare(strict_types=1);

// The listener of docs/symfony/messages.md. DocsTest compares the page with this file, and both SkeletonTest and
// LostLockListenerTest run it.

namespace App;

use Doctrine\DBAL\Connection;
use RedisLock\LostException;
use RedisLock\Pdo\StaleFenceException;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;

#[AsEventListener]
final class LostLockListener
{
	public function __construct(private Connection $db)
	{
	}

	public function __invoke(WorkerMessageFailedEvent $event): void
	{
		for ($e = $event->getThrowable(); $e !== null; $e = $e->getPrevious()) {
			if ($e instanceof StaleFenceException || $e instanceof LostException) {
				$this->db->insert('job_log', ['message' => $e->getMessage()]);
				return;
			}
		}
	}
}
