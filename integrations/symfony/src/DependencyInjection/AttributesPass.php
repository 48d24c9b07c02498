<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Common\Support\Report;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\Requirements\IgnoredOptions;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Exception\LogicException;

/**
 * Refuses a #[Locked] attribute that would be ignored, as a whole or in part. It runs after WiringPass.
 *
 * @internal
 */
final class AttributesPass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasDefinition(Wiring::class)) {
			return;
		}
		$misplaced = array_map(self::reportMisplaced(...), self::misplaced($container));
		IgnoredOptions::refuse($misplaced, LogicException::class);
		foreach (Arguments::get($container->getDefinition(Wiring::class), 'messages') as $class) {
			IgnoredOptions::refuse(IgnoredOptions::ofAttributes($class), LogicException::class);
			IgnoredOptions::refuse(IgnoredOptions::ofVariables($class), LogicException::class);
		}
	}

	/** @return list<string> each place outside a message's class that declares a lock */
	private static function misplaced(ContainerBuilder $container): array
	{
		/** @var list<string> $handled */
		$handled = $container->getParameter(HandlersPass::HANDLED);
		$isChecked = $container->hasParameter(HandlersPass::HANDLERS);
		$places = $isChecked ? array_values((array) $container->getParameter(HandlersPass::HANDLERS)) : [];
		foreach (ApplicationServices::classes($container) as $id => $class) {
			$service = $container->getDefinition($id);
			if ($isChecked && $service->hasTag('messenger.message_handler')) {
				continue;
			}
			foreach (HandlersPass::misplacedLocks($class, $handled) as $place => $method) {
				// Do not count service locators as users. A message class that only another application handles is also
				// registered as a service, and a controller may take it as an argument.
				$locators = preg_grep('/^\.service_locator\.|^test\./', $container->getServiceIds()) ?: [];
				// Ignore a class that cannot be autowired, because it is no real service. It may be a message that is
				// the argument of another message.
				$isService = !$service->hasErrors() && ApplicationServices::isUsed($container, $id, $locators);
				if ($method !== '' || ApplicationServices::isEntryPoint($service) || $isService) {
					$places[] = $place === 'LockedMessage' ? "LockedMessage on $class->name" : $place;
				}
			}
		}
		return $places;
	}

	private static function reportMisplaced(string $place): Report
	{
		return new Report(
			'lock-misplaced',
			"$place has no effect, because only a message can name a lock",
			'Move it to the class of a message that you dispatch or schedule, '
				. 'or remove it and take the lock with Fenced::run() or LockFactory.',
		);
	}
}
