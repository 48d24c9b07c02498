<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\Webhook\Entity\Wallet;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;

/** The handler in the project's README. */
#[AsMessageHandler]
final class WithdrawHandler
{
	public function __construct(private readonly EntityManagerInterface $entities)
	{
	}

	public function __invoke(Withdraw $message, MessageLock $lock): void
	{
		$lock->once(['withdrawal', $message->id], function () use ($message) {
			$wallet = $this->entities->find(Wallet::class, $message->wallet);
			if ($wallet === null || $message->cents < 1 || $wallet->cents < $message->cents) {
				throw new \DomainException('The wallet or the amount is wrong');
			}
			$wallet->cents -= $message->cents;
		});
	}
}
