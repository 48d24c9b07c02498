<?php
/* Describes a class as entries of a surface. rules.inc says what an entry is. */
declare(strict_types=1);

function is_marked_internal(Reflector $symbol): bool
{
	return str_contains((string) $symbol->getDocComment(), '@internal');
}

function describe_method(ReflectionClass $class, ReflectionMethod $method): array
{
	$parameters = array_map(fn ($parameter) => [
		'name' => ($parameter->isPassedByReference() ? '&' : '') . ($parameter->isVariadic() ? '...' : '')
			. '$' . $parameter->name,
		'type' => (string) ($parameter->getType() ?? 'mixed'),
		'optional' => $parameter->isOptional(),
		'default' => $parameter->isDefaultValueAvailable() ? describe_default($parameter->getDefaultValue()) : null,
	], $method->getParameters());
	return [
		'value' => $method->isStatic() ? 'static' : 'not static',
		'parameters' => $parameters,
		'returns' => (string) ($method->getReturnType() ?? $method->getTentativeReturnType() ?? 'untyped'),
		'overridable' => !$class->isFinal() && !$class->isTrait() && !$method->isFinal() && !$method->isConstructor(),
	];
}

function describe_members(string $name, ReflectionClass $class): array
{
	$surface = [];
	foreach ([...$class->getMethods(), ...$class->getProperties(), ...$class->getReflectionConstants()] as $member) {
		if ($member->isPrivate() || $member->isProtected() && $class->isFinal()) {
			continue;
		}
		if ($member instanceof ReflectionMethod) {
			[$key, $entry] = ["$name::$member->name()", describe_method($class, $member)];
		} elseif ($member instanceof ReflectionProperty) {
			$value = ($member->isStatic() ? 'static ' : '') . ($member->isReadOnly() ? 'readonly ' : '');
			[$key, $entry] = ["$name::\$$member->name", ['value' => $value . ($member->getType() ?? 'untyped')]];
		} else {
			[$key, $entry] = ["$name::$member->name", ['value' => var_export($member->getValue(), true)]];
		}
		$internal = is_marked_internal($member) || $member->name === '__destruct';
		$surface[$key] = $entry + ['public' => $member->isPublic(), 'internal' => $internal];
	}
	return $surface;
}

function describe_class(string $name): array
{
	$class = new ReflectionClass($name);
	$surface = [$name => ['value' => $class->isInterface() ? 'interface' : ($class->isTrait() ? 'trait' : 'class')]];
	foreach ([...class_parents($name), ...class_implements($name)] as $parent) {
		$surface["$name is a $parent"] = ['internal' => is_marked_internal(new ReflectionClass($parent))];
	}
	if ($class->isInstantiable()) {
		$surface["new $name"] = [];
		if (!$class->getConstructor()?->getNumberOfRequiredParameters()) {
			$surface["new $name without arguments"] = [];
		}
	}
	if (!$class->isFinal()) {
		$contract = array_column($class->getMethods(ReflectionMethod::IS_ABSTRACT), 'name');
		if ($class->isInterface()) {
			array_push($contract, ...array_keys($class->getConstants()), ...$class->getInterfaceNames());
		}
		sort($contract);
		$surface["the contract for subtypes of $name"] = ['value' => '[' . implode(' ', $contract) . ']'];
	}
	$surface += describe_members($name, $class);
	return is_marked_internal($class) ? array_map(fn ($entry) => ['internal' => true] + $entry, $surface) : $surface;
}

function describe_classes(array $names): array
{
	return array_merge(...array_map(describe_class(...), $names));
}

/** Of an object only the class: its properties may be internal, and a public constructor is compared on its own. */
function describe_default(mixed $value): string
{
	return is_object($value) && !$value instanceof UnitEnum ? 'new ' . $value::class : var_export($value, true);
}
