<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Doctrine\Bundle\DoctrineBundle\Attribute\AsDoctrineListener;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Event\PostFlushEventArgs;
use Doctrine\ORM\Event\PostLoadEventArgs;
use Doctrine\ORM\Event\PostPersistEventArgs;
use Doctrine\ORM\Event\PreFlushEventArgs;
use RedisLock\Symfony\Tests\NoRival\Entity\Card;
use RedisLock\Symfony\Tests\NoRival\Entity\Entry;

/** Writes an audit log during the flush, and encodes a column as the bundles for encryption do. */
#[AsDoctrineListener('postPersist'), AsDoctrineListener('postLoad')]
#[AsDoctrineListener('preFlush'), AsDoctrineListener('postFlush')]
final class Listener
{
	public function postPersist(PostPersistEventArgs $event): void
	{
		$entry = $event->getObject();
		if ($entry instanceof Entry) {
			$event->getObjectManager()->getConnection()->insert('audit', ['line' => "entry of $entry->cents"]);
		}
	}

	public function postLoad(PostLoadEventArgs $event): void
	{
		if ($event->getObject() instanceof Card) {
			self::decode($event->getObject());
		}
	}

	public function preFlush(PreFlushEventArgs $event): void
	{
		foreach (self::cards($event->getObjectManager()) as $card) {
			$card->number = '#' . ltrim($card->number, '#');
		}
	}

	public function postFlush(PostFlushEventArgs $event): void
	{
		array_map(self::decode(...), self::cards($event->getObjectManager()));
	}

	private static function decode(Card $card): void
	{
		$card->number = ltrim($card->number, '#');
	}

	/** @return array<Card> */
	private static function cards(EntityManagerInterface $entities): array
	{
		return $entities->getUnitOfWork()->getIdentityMap()[Card::class] ?? [];
	}
}
