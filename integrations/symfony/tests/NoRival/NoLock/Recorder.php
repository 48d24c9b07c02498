<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\NoLock;

use Doctrine\Common\EventArgs;
use Doctrine\ORM\Event\PostLoadEventArgs;
use Doctrine\ORM\Events;
use Doctrine\Persistence\Event\LifecycleEventArgs;
use Psr\Log\AbstractLogger;
use Stringable;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Validator\ObjectInitializerInterface;

/** The application's listener for Doctrine, the validator and Messenger. As its logger, it also sees each query. */
final class Recorder extends AbstractLogger implements
	EventSubscriberInterface,
	MiddlewareInterface,
	ObjectInitializerInterface
{
	public const DOCTRINE_EVENTS = [
		Events::prePersist, Events::postPersist, Events::preUpdate, Events::postUpdate, Events::preRemove,
		Events::postRemove, Events::postLoad, Events::preFlush, Events::onFlush, Events::postFlush, Events::onClear,
	];

	public const LOAD_OF_COPY = 'postLoad of a copy';

	/** @var list<string> */
	public array $calls = [];

	public static function getSubscribedEvents(): array
	{
		return array_fill_keys([
			Event\SendMessageToTransportsEvent::class,
			Event\WorkerMessageReceivedEvent::class,
			Event\WorkerMessageHandledEvent::class,
			Event\WorkerMessageFailedEvent::class,
			Event\WorkerMessageRetriedEvent::class,
		], 'onMessage');
	}

	public function onMessage(object $event): void
	{
		$this->calls[] = $event::class . ' ' . self::describe($event->getEnvelope());
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$this->calls[] = 'middleware gets ' . self::describe($envelope);
		$result = $stack->next()->handle($envelope, $stack);
		$this->calls[] = 'middleware returns ' . self::describe($result);
		return $result;
	}

	public function initialize(object $object): void
	{
		$this->calls[] = 'validation of ' . self::name($object);
	}

	public function log($level, string|Stringable $message, array $context = []): void
	{
		// In debug mode, the event dispatcher logs each listener that it calls, including ours.
		if (!isset($context['event'], $context['listener'])) {
			$this->calls[] = "$level: " . ($context['sql'] ?? $message);
		}
	}

	public function postLoad(PostLoadEventArgs $event): void
	{
		$entity = $event->getObject();
		$manager = $event->getObjectManager();
		$class = $manager->getClassMetadata($entity::class);
		$managed = $manager->getUnitOfWork()->tryGetById($class->getIdentifierValues($entity), $class->name);
		$isCopy = $managed !== false && $managed !== $entity;
		$this->calls[] = $isCopy ? self::LOAD_OF_COPY : 'postLoad ' . self::name($entity);
	}

	/** @param array{EventArgs} $arguments of any other event of Doctrine */
	public function __call(string $event, array $arguments): void
	{
		$subject = $arguments[0] instanceof LifecycleEventArgs ? self::name($arguments[0]->getObject()) : '';
		$this->calls[] = "$event $subject";
	}

	/** Asks no method or magic property, which would load a proxy. */
	private static function name(object $object): string
	{
		return $object::class . ' ' . (get_object_vars($object)['id'] ?? '');
	}

	private static function describe(Envelope $envelope): string
	{
		$stamps = array_map(count(...), $envelope->all());
		ksort($stamps);
		$message = $envelope->getMessage();
		return $message::class . ' { ' . implode(' ', $message->steps ?? []) . ' } ' . json_encode($stamps);
	}
}
