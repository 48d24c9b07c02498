<?php

declare(strict_types=1);

/* Describes what a compiled Symfony container can use of the bundle. rules.inc says what an entry is. */

require __DIR__ . '/classes.inc';

// SemaphoreStore must load without the optional symfony/semaphore.
if (!interface_exists(Symfony\Component\Semaphore\PersistingStoreInterface::class)) {
	eval('namespace Symfony\Component\Semaphore; interface PersistingStoreInterface {}');
}

/** The source of the bundle and of its compiler passes. */
function wiring(): string
{
	$pattern = getenv('TEST_TREE') . '/integrations/symfony/src/{*Bundle,DependencyInjection/*}.php';
	return implode(array_map(file_get_contents(...), glob($pattern, GLOB_BRACE)));
}

/** @return list<string> */
function container_classes(): array
{
	preg_match_all('/(\w+)(?:::| as \w+;)/', wiring(), $named);
	$package = getenv('TEST_TREE') . '/integrations/symfony';
	$files = class_map("$package/src") + class_map("$package/worker");
	return array_keys(array_filter($files, fn (string $file) => in_array(basename($file, '.php'), $named[1], true)));
}

/** The container calls constructors, and the factories, setters and listeners that a string names. */
function describe_container(): array
{
	$surface = [];
	foreach (container_classes() as $name) {
		$class = new ReflectionClass($name);
		$source = "'__construct' '__invoke'" . wiring() . file_get_contents($class->getFileName());
		$surface[$name] = [];
		foreach ($class->getMethods(ReflectionMethod::IS_PUBLIC) as $method) {
			if (str_contains($source, "'$method->name'")) {
				$surface["$name::$method->name()"] = ['public' => true, 'overridable' => false]
					+ describe_method($class, $method);
			}
		}
	}
	return $surface;
}

/** @param list<string> $classes */
function describe_remaining(array $classes): array
{
	$exists = fn (string $name) => class_exists($name) || interface_exists($name);
	return describe_classes(array_filter($classes, $exists));
}
