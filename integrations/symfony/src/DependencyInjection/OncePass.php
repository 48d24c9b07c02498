<?php
declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Dbal\DbalMiddleware;
use RedisLock\Symfony\Handling\FencedWrites;
use RedisLock\Symfony\Once;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\DependencyInjection\Compiler\AnalyzeServiceReferencesPass;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\Messenger\Middleware\DeduplicateMiddleware;

/**
 * Sets up the fence table and our DBAL middleware for an application that injects Once. We only know that after
 * autowiring, when Doctrine has already collected its middlewares, so this pass adds our middleware to the connections
 * itself. If checkpoints are turned off, once() in a fenced message also needs the middleware on the connections that
 * are not fenced.
 *
 * @internal
 */
final class OncePass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasDefinition(Databases::class)) {
			return;
		}
		self::allowSkippingDeduplication($container);
		$databases = $container->getDefinition(Databases::class);
		if (self::isUsed($container)) {
			Arguments::replace($databases, 'areConfigured', true);
		} elseif (!$container->hasDefinition(FencedWrites::class)) {
			return;
		}
		foreach (array_keys((array) $container->getParameter('doctrine.connections')) as $name) {
			$middleware = new Definition(DbalMiddleware::class, [new Definition(Checkpoints::class)]);
			$isListed = in_array($name, Arguments::get($databases, 'names'), true);
			if ($isListed) {
				$middleware->addMethodCall('allowFencing', [$name, Arguments::get($databases, 'unfencedTables')]);
			}
			// Add the middleware unless the connection already has it. If the connection is not among the names of
			// Databases, the middleware fences nothing, and only detects the writes that once() refuses.
			if (!$container->has($isListed ? "redislock.fenced_writes.$name" : DbalMiddleware::class)) {
				$configuration = $container->findDefinition("doctrine.dbal.{$name}_connection.configuration");
				$others = array_column($configuration->getMethodCalls(), 1, 0)['setMiddlewares'][0] ?? [];
				$configuration->addMethodCall('setMiddlewares', [[$middleware, ...$others]]);
			}
		}
	}

	/**
	 * Tells each LazyDeduplication whether it wraps Symfony's own middleware. That middleware does nothing for a
	 * message without a DeduplicateStamp, so it can be skipped.
	 */
	private static function allowSkippingDeduplication(ContainerBuilder $container): void
	{
		foreach ($container->getDefinitions() as $id => $wrapper) {
			if ($wrapper->getClass() === LazyDeduplication::class) {
				$inner = $container->findDefinition(substr($id, strlen(DeduplicationPass::WRAPPER)));
				Arguments::replace($wrapper, 'isSymfonys', $inner->getClass() === DeduplicateMiddleware::class);
			}
		}
	}

	private static function isUsed(ContainerBuilder $container): bool
	{
		(new AnalyzeServiceReferencesPass())->process($container);
		return $container->findDefinition(Once::class)->isPublic()
			|| $container->getCompiler()->getServiceReferenceGraph()->getNode(Once::class)->getInEdges() !== [];
	}
}
