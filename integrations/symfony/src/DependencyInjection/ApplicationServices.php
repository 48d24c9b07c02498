<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use ReflectionClass;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;

/**
 * Inspects the application's own services in the container. Use it after autowiring.
 *
 * @internal
 */
final class ApplicationServices
{
	/** The framework calls the services with these tags. */
	private const ENTRY_POINTS = [
		'console.command', 'controller.service_arguments', 'kernel.event_listener', 'kernel.event_subscriber',
		'messenger.message_handler', 'remote_event.consumer', 'scheduler.schedule_provider', 'scheduler.task',
	];

	/**
	 * Whether the service is public, or another service refers to it. This reads the container's reference graph, which
	 * WiringPass brings up to date.
	 *
	 * @param array<string> $except the IDs of services that do not count as users
	 */
	public static function isUsed(ContainerBuilder $container, string $id, array $except = []): bool
	{
		$graph = $container->getCompiler()->getServiceReferenceGraph();
		foreach ($graph->hasNode($id) ? $graph->getNode($id)->getInEdges() : [] as $edge) {
			$user = $edge->getSourceNode();
			if ($user->isAlias() ? $user->getValue()->isPublic() : !in_array($user->getId(), $except, true)) {
				return true;
			}
		}
		return $container->hasDefinition($id) && $container->getDefinition($id)->isPublic();
	}

	/** @return array<string, ReflectionClass<object>> the classes that may be the application's own, by service ID */
	public static function classes(ContainerBuilder $container): array
	{
		$classes = [];
		foreach ($container->getDefinitions() as $id => $service) {
			$class = (string) $service->getClass();
			$isKnown = $service->isAutoconfigured() || $service->isAutowired() || self::isEntryPoint($service);
			if ($isKnown && !$service->isAbstract() && preg_match('/^(Symfony|Doctrine)\\\\|^$/', $class) !== 1) {
				$classes[$id] = $container->getReflectionClass($class, false);
			}
		}
		return array_filter($classes);
	}

	public static function isEntryPoint(Definition $service): bool
	{
		return array_intersect(self::ENTRY_POINTS, array_keys($service->getTags())) !== [];
	}
}
