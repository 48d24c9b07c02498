<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\Webhook\Entity\Wallet;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;

/** The handler with two locks in docs/symfony/messages.md. DocsTest compares the page with this file. */
#[AsMessageHandler]
final class TransferHandler
{
	public function __construct(private readonly EntityManagerInterface $entities)
	{
	}

	public function __invoke(Transfer $message, MessageLock $lock): void
	{
		if ($message->from === $message->to || $message->cents < 1) {
			throw new \InvalidArgumentException('This is not a transfer');
		}
		$lock->once(['transfer', $message->id], function () use ($message) {
			$source = $this->entities->find(Wallet::class, $message->from);
			$target = $this->entities->find(Wallet::class, $message->to);
			if ($source === null || $target === null || $source->cents < $message->cents) {
				throw new \DomainException('A wallet is missing, or the balance is too low');
			}
			$source->cents -= $message->cents;
			$target->cents += $message->cents;
		});
	}
}
