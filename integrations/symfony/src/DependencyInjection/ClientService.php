<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Client;
use RedisLock\Symfony\Config\ClientFactory;
use Symfony\Component\DependencyInjection\ChildDefinition;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;

/**
 * Reads the definition of the Client service, which the application may have replaced. Only ask about its arguments
 * after Symfony has resolved parent definitions and named arguments.
 *
 * @internal
 */
final class ClientService
{
	/** The factories that take the servers and the prefix as their first arguments. null stands for the constructor. */
	private const FACTORIES = [null, [ClientFactory::class, 'create'], [ClientFactory::class, 'construct']];

	private const POSITIONS = ['servers' => 0, 'prefix' => 1];

	public readonly Definition $definition;

	public function __construct(ContainerBuilder $container)
	{
		$this->definition = $container->findDefinition(Client::class);
	}

	public function isReplaced(): bool
	{
		return $this->definition->getFactory() !== [ClientFactory::class, 'create'];
	}

	/**
	 * Whether the container would call the constructor of Client. A child definition does not count, because it may
	 * inherit a factory.
	 */
	public function callsConstructor(): bool
	{
		return $this->definition->getFactory() === null && !$this->definition instanceof ChildDefinition
			&& !$this->definition->isSynthetic()
			&& in_array($this->definition->getClass(), [null, Client::class], true);
	}

	/** Whether the container may answer each request for the service with another client, such as a tenant's. */
	public function mayChange(): bool
	{
		return !$this->definition->isShared() || $this->definition->isSynthetic();
	}

	/**
	 * Whether the application's code computes the prefix. An expression or a service counts as code. A string, a
	 * parameter or an environment variable does not.
	 */
	public function getsPrefixFromCode(): bool
	{
		return $this->isBuiltByCode() || is_object($this->argument('prefix'));
	}

	/** @return list<'servers'|'prefix'> the arguments left to php.ini; empty if custom code builds the client */
	public function omittedArguments(): array
	{
		if ($this->isBuiltByCode() || $this->definition->getClass() !== Client::class) {
			return [];
		}
		$arguments = ['servers' => $this->argument('servers'), 'prefix' => $this->argument('prefix')];
		return array_keys($arguments, null, true);
	}

	private function isBuiltByCode(): bool
	{
		return $this->definition->isSynthetic() || !in_array($this->definition->getFactory(), self::FACTORIES, true);
	}

	/** @param 'servers'|'prefix' $name */
	private function argument(string $name): mixed
	{
		$arguments = $this->definition->getArguments();
		return $arguments[self::POSITIONS[$name]] ?? $arguments[$name] ?? null;
	}
}
