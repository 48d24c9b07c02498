<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\App;

use Doctrine\DBAL\Exception\TransactionRolledBack;
use RedisLock\Client;
use RedisLock\LostException;
use RedisLock\Symfony\Messenger\MessageLock;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;

final class LibraryJobHandler
{
	public function __construct(private Libraries $libraries, private Record $record, private Client $client)
	{
	}

	#[AsMessageHandler]
	public function handle(Message\LibraryJob $job, ?MessageLock $lock = null): void
	{
		if ($job->steps === []) {
			return;
		}
		try {
			$this->repeat($job, $lock, $job->loseAfter ?? 0.0);
			if ($job->loseAfter !== null) {
				$this->client->forceRelease($lock->name);
				$this->repeat($job, $lock, 30.0);
				throw new \LogicException('nothing stopped the handler');
			}
			$this->record->add($job->label, 'done');
		} catch (LostException | TransactionRolledBack $loss) {
			if (!$job->swallow) {
				throw $loss;
			}
			$this->record->add($job->label, 'caught', $lock->fence);
		}
	}

	/** Failure handling needs working connections too. */
	#[AsEventListener]
	public function onFailure(WorkerMessageFailedEvent $event): void
	{
		$this->libraries->transaction();
		$this->libraries->cache();
		$this->libraries->mail();
		$cause = $event->getThrowable();
		while (!$cause instanceof LostException && $cause->getPrevious()) {
			$cause = $cause->getPrevious();
		}
		$what = $cause instanceof LostException ? 'lost' : $cause->getMessage();
		$this->record->add($event->getEnvelope()->getMessage()->label, $what);
	}

	private function repeat($job, $lock, $seconds): void
	{
		$end = microtime(true) + $seconds;
		do {
			foreach ($job->steps as $step) {
				$this->libraries->$step($lock);
			}
		} while (microtime(true) < $end);
	}
}
