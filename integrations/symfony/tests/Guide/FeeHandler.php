<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\Persistence\ManagerRegistry;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\Webhook\Entity\Wallet;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Handler\Acknowledger;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Handler\BatchHandlerTrait;

/** The batch handler of docs/symfony/messages.md. DocsTest compares the page with this file. */
#[AsMessageHandler]
final class FeeHandler implements BatchHandlerInterface
{
	use BatchHandlerTrait;

	public function __construct(
		private readonly Fenced $fenced,
		private readonly EntityManagerInterface $entities,
		private readonly ManagerRegistry $doctrine,
	) {
	}

	public function __invoke(Fee $message, ?Acknowledger $ack = null): mixed
	{
		return $this->handle($message, $ack);
	}

	/** @param list<array{Fee, Acknowledger}> $jobs */
	private function process(array $jobs): void
	{
		foreach ($jobs as [$fee, $ack]) {
			$charge = function () use ($fee) {
				$wallet = $this->entities->find(Wallet::class, $fee->wallet)
					?? throw new \DomainException('Unknown wallet');
				$wallet->cents -= $fee->cents;
			};
			try {
				$this->fenced->run("wallet:$fee->wallet", fn (MessageLock $lock) =>
					$lock->once(['fee', $fee->id], $charge));
				$ack->ack();
			} catch (\Exception $e) {
				$this->doctrine->resetManager();
				$ack->nack($e);
			}
		}
	}

	private function getBatchSize(): int
	{
		return 4;
	}
}
