<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Support;

use Closure;
use RedisLock\Common\Support\MethodTable;
use ReflectionClass;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Mailer\Event\MessageEvent;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\DeduplicateMiddleware;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Transport\Sync\SyncTransport;

/**
 * Decides whether a checkpoint may throw. It may only do so if all of Symfony's and Doctrine's code between the
 * checkpoint and the handler's lock is known to be safe against exceptions. Any other code finishes first, such as a
 * transport's send or a rate limiter.
 *
 * @internal
 * @phpstan-type Frame array{function: string, class?: class-string, object?: object, args?: array<mixed>}
 */
final class SafePoint
{
	/** Patterns: a class or namespace => its methods that an exception leaves consistent. Closures count as listed. */
	private const STOPPABLE = [
		// These only pass control on, or read.
		'Symfony/Component/(DependencyInjection|EventDispatcher|PropertyAccess|VarExporter)' => '.*',
		'Symfony/Component/(Console|Process|Serializer|Validator)' => '.*',
		'Symfony/Bundle/FrameworkBundle/Console|Symfony/Contracts/Service' => '.*',
		'Symfony/Bridge/Doctrine/(ContainerAwareEventManager|ManagerRegistry|Middleware|Validator)' => '.*',
		'Doctrine/(Common|Persistence/ObjectManagerDecorator|Bundle/DoctrineBundle/Repository)' => '.*',
		// These lead into a handler.
		'Symfony/Component/Messenger/(\w*MessageBus|Handler|Transport/Sync)' => '.*',
		'Symfony/Component/Messenger/Middleware/HandleMessageMiddleware' => '.*',
		'Symfony/Bridge/Doctrine/Messenger/\w+Middleware' => 'handle|handleForManager',
		'Symfony/Component/Scheduler/Messenger/ServiceCallMessageHandler' => '__invoke',
		// In these methods, nothing has been sent or stored yet.
		'Symfony/Component/HttpClient/(\w+Client|Response/AsyncResponse)' => 'request|send\w*Request|__construct',
		'Symfony/Component/Mailer/(Mailer|Transport|Messenger)' => 'send|__invoke',
		'Symfony/Component/Cache/(Adapter|LockRegistry)' => 'get|doGet|contractsGet|compute|delete',
		'Symfony/Component/Cache/Adapter/Traceable\w+' => '.*',
		'Symfony/Component/Cache/Psr16Cache' => '(?!setMultiple).*',
		'Doctrine/DBAL/(Connections?|Driver|Logging|Portability|Query|Statement)' => '.*',
		'Doctrine/ORM/(Decorator|EntityManager|EntityRepository|Event|Id|Persisters|Proxy|Tools/Pagination)' => '.*',
		'Doctrine/ORM/(\w*Query(?!/)|Query/Exec/(Single|Finalized)\w+|\w+Collection)' => '.*',
		// A flush is safe because it rolls back, but its listeners before and after the transaction must finish.
		'Doctrine/ORM/UnitOfWork' => 'commit|execute\w+|loadCollection|persist|doPersist|persistNew',
	];

	/**
	 * Runs the middleware of one message. Its frame tells isHere() where that message's dispatch has begun.
	 *
	 * @template T
	 * @param Closure(): T $middleware
	 * @return T
	 */
	public static function throughDispatch(Closure $middleware): mixed
	{
		return $middleware();
	}

	/** @param object $lock its guard() runs the handler. The callers of that method do not count */
	public static function isHere(object $lock): bool
	{
		$frames = debug_backtrace();
		$isGuard = static fn (array $one): bool => $one['function'] === 'guard' && ($one['object'] ?? null) === $lock;
		// Without guard(), stop at the dispatch, because a synchronous message's middleware commits after guard() has
		// returned.
		$isDispatch = static fn (array $one): bool => $one['function'] === 'throughDispatch'
			&& ($one['class'] ?? null) === self::class;
		$end = array_key_first(array_filter($frames, $isGuard) ?: array_filter($frames, $isDispatch));
		$callee = null;
		foreach (array_slice($frames, 0, $end) as $frame) {
			if (self::isFramework($frame['class'] ?? '') && !self::bearsException($frame, $callee)) {
				return false;
			}
			$callee = $frame['object'] ?? null;
		}
		return true;
	}

	/**
	 * Whether the message is being dispatched with a DeduplicateStamp. That dispatch must finish, because it takes a
	 * lock first. If the message were not sent, its retry would be dropped as a duplicate.
	 */
	public static function isDeduplicated(mixed $envelope): bool
	{
		return $envelope instanceof Envelope
			&& $envelope->last(DeduplicateStamp::class) !== null
			&& $envelope->last(ReceivedStamp::class) === null;
	}

	/** @param Frame $frame */
	private static function bearsException(array $frame, ?object $callee): bool
	{
		$object = $frame['object'] ?? null;
		$method = $frame['function'];
		$argument = $frame['args'][0] ?? null;
		if ($object instanceof DeduplicateMiddleware && self::isDeduplicated($argument)) {
			return false;
		}
		// A middleware expects the rest of the bus to throw, because handlers do.
		if ($object instanceof MiddlewareInterface) {
			if ($callee instanceof MiddlewareInterface || $callee instanceof SyncTransport) {
				return true;
			}
		}
		// Of the framework's events, only MessageEvent is safe. The others come in the middle of an operation, or
		// report one that has happened.
		if ($object instanceof EventDispatcherInterface && $method === 'dispatch' && is_object($argument)) {
			return $argument instanceof MessageEvent || !self::isFramework($argument::class);
		}
		return MethodTable::lists(self::STOPPABLE, $frame['class'] ?? '', $method);
	}

	private static function isFramework(string $class): bool
	{
		if (!str_starts_with($class, 'Symfony\\') && !str_starts_with($class, 'Doctrine\\')) {
			return false;
		}
		if (!str_contains($class, '@anonymous') || !class_exists($class)) {
			return true;
		}
		// An anonymous class is named after its parent or interface, so only its file tells whose it is.
		$vendor = dirname((string) (new ReflectionClass(Envelope::class))->getFileName(), 3);
		return str_starts_with((string) (new ReflectionClass($class))->getFileName(), $vendor . DIRECTORY_SEPARATOR);
	}
}
