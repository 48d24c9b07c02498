<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use ReflectionClass;
use ReflectionMethod;
use Symfony\Component\Config\Definition\ArrayNode;
use Symfony\Component\Config\Definition\BooleanNode;
use Symfony\Component\Config\Definition\EnumNode;
use Symfony\Component\Config\Definition\Exception\InvalidConfigurationException;
use Symfony\Component\Config\Definition\NodeInterface;
use Symfony\Component\Config\Definition\PrototypedArrayNode;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\DependencyInjection\Compiler\MergeExtensionConfigurationPass;
use Symfony\Component\DependencyInjection\Compiler\RegisterEnvVarProcessorsPass;
use Symfony\Component\DependencyInjection\Compiler\ValidateEnvPlaceholdersPass;
use Symfony\Component\DependencyInjection\ContainerBuilder;

/** Compares the tables of docs/symfony/reference.md with the code. */
final class ReferenceTest extends TestCase
{
	public function testEverySettingIsListedWithItsDefault(): void
	{
		$default = static fn (NodeInterface $node): string =>
			$node->hasDefaultValue() ? json_encode($node->getDefaultValue()) : '';
		$this->assertEquals(array_map($default, self::settings()), array_column(self::table('Settings'), 1, 0));
	}

	public function testEverySettingIsListedWithItsVariable(): void
	{
		// The settings for sessions need this optional package, which Composer does not install for the tests.
		require_once __DIR__ . '/../../../session/src/LockingHandler.php';
		$variables = [];
		foreach (self::settings() as $name => $node) {
			$variables[$name] = self::acceptsVariable($name, $node) ? 'Any' : 'None';
		}
		$recipe = file_get_contents(glob(__DIR__ . '/../../recipe/*/*/*/config/packages/redislock.yaml')[0]);
		preg_match_all("/^ +(\w+): '%env\((\w+)\)%'/m", $recipe, $ofRecipe);
		$variables = array_combine($ofRecipe[1], $ofRecipe[2]) + $variables;
		$this->assertEquals($variables, array_column(self::table('Settings'), 2, 0));
	}

	public function testEveryCommandIsListedWithItsOptions(): void
	{
		$listed = [];
		$name = '';
		foreach (self::table('Commands') as [$first, $input, $default]) {
			$name = $first ?: $name;
			$listed["$name $input"] = $default;
		}
		$actual = [];
		foreach (glob(__DIR__ . '/../../src/Console/*Command.php') as $file) {
			$class = new ReflectionClass('RedisLock\Symfony\Console\\' . basename($file, '.php'));
			// Only the parent's constructor is needed for the definition.
			$command = $class->newInstanceWithoutConstructor();
			(new ReflectionMethod(Command::class, '__construct'))->invoke($command);
			$definition = $command->getDefinition();
			$inputs = array_map(static fn ($argument) => $argument->getDefault(), $definition->getArguments());
			foreach ($definition->getOptions() as $option) {
				$inputs["--{$option->getName()}"] = $option->getDefault();
			}
			foreach ($inputs ?: ['' => null] as $input => $default) {
				$actual["{$command->getName()} $input"] = (string) ($default ?: '');
			}
		}
		$this->assertEquals($actual, $listed);
	}

	public function testEveryOptionOfALockIsListed(): void
	{
		$methods = [
			'Options of a lock' => [new ReflectionMethod(Locked::class, '__construct'), ['name']],
			'The Fenced service' => [new ReflectionMethod(Fenced::class, 'run'), ['name', 'callback']],
		];
		foreach ($methods as $heading => [$method, $others]) {
			$options = array_diff(array_column($method->getParameters(), 'name'), $others);
			$this->assertEqualsCanonicalizing([...$options], array_column(self::table($heading), 0));
		}
	}

	/** @return list<list<string>> the rows of the first table below this heading, without backticks */
	private static function table(string $heading): array
	{
		$page = file_get_contents(__DIR__ . '/../../../../docs/symfony/reference.md');
		preg_match("/^## $heading$.*?^\|---[^\n]*\n(.*?)\n\n/ms", $page, $table);
		$cells = static fn (string $row): array => array_map(trim(...), explode('|', substr($row, 1, -1)));
		return array_map($cells, explode("\n", str_replace('`', '', $table[1])));
	}

	/** @return array<string, NodeInterface> the leaves of the configuration, by their paths below "redislock" */
	private static function settings(?NodeInterface $node = null): array
	{
		$node ??= (new RedisLockSymfonyBundle())->getContainerExtension()
			->getConfiguration([], new ContainerBuilder())->getConfigTreeBuilder()->buildTree();
		if (!$node instanceof ArrayNode || $node instanceof PrototypedArrayNode) {
			return [substr($node->getPath(), strlen('redislock.')) => $node];
		}
		return array_merge(...array_map(self::settings(...), array_values($node->getChildren())));
	}

	private static function acceptsVariable(string $name, NodeInterface $node): bool
	{
		// The container accepts a variable for such a switch, but counts it as true, as MatrixTest shows.
		if ($node->getName() === 'enabled') {
			return false;
		}
		$config = match (true) {
			$node instanceof PrototypedArrayNode => '%env(csv:X)%',
			$node instanceof BooleanNode, $node instanceof EnumNode => '%env(bool:X)%',
			in_array($name, ['messenger.limit', 'session.max_waiters'], true) => '%env(int:X)%',
			default => '%env(X)%',
		};
		$path = explode('.', $name);
		$config = [$path[0] => isset($path[1]) ? [$path[1] => $config] : $config];
		$container = new ContainerBuilder();
		$container->getParameterBag()->add(['kernel.environment' => 'test', 'kernel.build_dir' => __DIR__]);
		$container->registerExtension((new RedisLockSymfonyBundle())->getContainerExtension());
		$container->loadFromExtension('redislock', $config);
		try {
			(new MergeExtensionConfigurationPass())->process($container);
			(new RegisterEnvVarProcessorsPass())->process($container);
			(new ValidateEnvPlaceholdersPass())->process($container);
		} catch (InvalidConfigurationException) {
			return false;
		}
		return true;
	}
}
