<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Config;

use Illuminate\Support\Arr;
use Illuminate\Support\Facades\Artisan;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use ReflectionClass;
use ReflectionMethod;

/** The tables of docs/laravel/reference.md list exactly what the code has. */
final class ReferencePageTest extends ApplicationTestCase
{
	public function testEverySettingHasItsDefaultAndItsVariable(): void
	{
		$source = (string) file_get_contents(__DIR__ . '/../../config/redislock.php');
		$evaluate = static fn (string $env): array =>
			self::flatten(eval("$env; ?>" . str_replace('env(', '$env(', $source)));
		$defaults = $evaluate('$env = fn ($name, $default = null) => $default');
		$variables = $evaluate('$env = fn ($name) => $name');
		$expected = [];
		foreach ($defaults as $name => $default) {
			$expected["`$name`"] = [
				'`' . str_replace(',', ', ', json_encode($default)) . '`',
				$variables[$name] === $default ? '' : "`$variables[$name]`",
			];
		}
		$listed = [];
		foreach (self::rows('Settings') as [$name, $default, $variable]) {
			$listed[$name] = [$default, $variable];
		}
		$this->assertEquals($expected, $listed);
	}

	public function testEveryCommandHasItsArgumentsAndOptions(): void
	{
		$expected = [];
		foreach (Artisan::all() as $name => $command) {
			if (!str_starts_with($command::class, 'RedisLock\\') || $command->isHidden()) {
				continue;
			}
			$definition = $command->getNativeDefinition();
			$expected[$name] = array_keys($definition->getArguments());
			foreach ($definition->getOptions() as $option) {
				$value = $option->acceptValue() ? '=' . implode(',', (array) $option->getDefault()) : '';
				$expected[$name][] = "--{$option->getName()}$value";
			}
		}
		$listed = [];
		$current = '';
		foreach (self::rows('Commands') as [$command, $inputs]) {
			$current = trim($command, '`') ?: $current;
			preg_match_all('/`(.+?)`/', $inputs, $found);
			$listed[$current] = [...$listed[$current] ?? [], ...$found[1]];
		}
		$this->assertEquals(Arr::sortRecursive($expected), Arr::sortRecursive($listed));
	}

	public function testEveryOptionOfFencedIsListed(): void
	{
		$expected = [];
		foreach ((new ReflectionClass(Fenced::class))->getMethods(ReflectionMethod::IS_PUBLIC) as $method) {
			if ((string) $method->getReturnType() === 'static') {
				$expected[] = $method->name;
			}
		}
		$nameOf = static fn (array $row): string => trim(strstr($row[0], '(', true), '`');
		$this->assertEqualsCanonicalizing($expected, array_map($nameOf, self::rows('Options of Fenced')));
	}

	/** @return list<list<string>> the cells of the first table under that heading */
	private static function rows(string $heading): array
	{
		$page = (string) file_get_contents(__DIR__ . '/../../../../docs/laravel/reference.md');
		self::assertSame(1, preg_match("/^## $heading\n.*?^\|-[^\n]*\n(.*?)\n\n/ms", $page, $table), $heading);
		$cells = static fn (string $row): array => array_map(trim(...), array_slice(explode('|', $row), 1, -1));
		return array_map($cells, explode("\n", $table[1]));
	}

	/**
	 * Unlike Arr::dot(), this keeps a list as one value.
	 *
	 * @param array<string, mixed> $settings
	 * @return array<string, mixed>
	 */
	private static function flatten(array $settings, string $group = ''): array
	{
		$flat = [];
		foreach ($settings as $name => $value) {
			$isGroup = is_array($value) && !array_is_list($value);
			$flat += $isGroup ? self::flatten($value, "$group$name.") : [$group . $name => $value];
		}
		return $flat;
	}
}
