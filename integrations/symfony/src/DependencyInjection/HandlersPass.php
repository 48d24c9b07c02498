<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockedMessage;
use RedisLock\Symfony\Messenger\Requirements;
use ReflectionClass;
use Symfony\Component\DependencyInjection\ChildDefinition;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Exception\LogicException;

/**
 * Refuses a handler that names a lock. Only a message can, so that handler would run without one.
 *
 * @internal
 */
final class HandlersPass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		if (!$container->has(Requirements::class)) {
			return;
		}
		$messages = self::handledTypes($container);
		foreach (array_keys($container->findTaggedServiceIds('messenger.message_handler')) as $id) {
			$definition = $container->getDefinition($id);
			while ($definition->getClass() === null && $definition instanceof ChildDefinition) {
				$definition = $container->findDefinition($definition->getParent());
			}
			$class = $container->getParameterBag()->resolveValue($definition->getClass());
			$handler = $container->getReflectionClass($class, false);
			$place = $handler === null ? null : self::misplacedLock($handler, $messages);
			if ($place !== null) {
				throw new LogicException("The message handler \"$id\" would run without a lock: $place has no effect "
					. 'on a handler. Move it to the class of the message.');
			}
		}
	}

	/** @return list<string> */
	private static function handledTypes(ContainerBuilder $container): array
	{
		$types = [];
		foreach (array_keys($container->findTaggedServiceIds('messenger.bus')) as $bus) {
			if ($container->has("$bus.messenger.handlers_locator")) {
				$types += (array) $container->findDefinition("$bus.messenger.handlers_locator")->getArgument(0);
			}
		}
		return array_keys($types);
	}

	/**
	 * @param ReflectionClass<object> $handler
	 * @param list<string> $messages
	 */
	private static function misplacedLock(ReflectionClass $handler, array $messages): ?string
	{
		foreach ($handler->getMethods() as $method) {
			if ($method->getAttributes(Locked::class) !== []) {
				return "#[Locked] on $method->class::$method->name()";
			}
		}
		$marked = array_key_first(Requirements::attributesOf($handler->name));
		foreach ($messages as $message) {
			// The handler is a message too, or it shares the attribute with one.
			if (is_a($handler->name, $message, true) || ($marked !== null && is_a($message, $marked, true))) {
				return null;
			}
		}
		if ($marked !== null) {
			return "#[Locked] on $marked";
		}
		return $handler->implementsInterface(LockedMessage::class) ? 'LockedMessage' : null;
	}
}
