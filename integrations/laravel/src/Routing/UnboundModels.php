<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Routing;

use Illuminate\Contracts\Container\ContextualAttribute;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Routing\Route;
use Illuminate\Support\Reflector;
use Illuminate\Support\Str;
use LogicException;
use ReflectionAttribute;
use ReflectionParameter;

/**
 * Refuses an action that expects the model of a route parameter, if nothing has bound it. Laravel would pass an empty
 * model, whose increment() changes every row of the table.
 *
 * @internal
 */
final class UnboundModels
{
	/** Call this directly before the controller, because any middleware may bind a model. */
	public static function refuse(Route $route, string $label): void
	{
		$raw = array_filter($route->parameters(), is_scalar(...));
		$arguments = $raw === [] ? [] : $route->signatureParameters();
		// An action that takes all raw values as arguments only uses an empty model to start its own query.
		if (count(array_filter($arguments, self::needsRawValue(...))) >= count($raw)) {
			return;
		}
		foreach ($arguments as $argument) {
			$name = isset($raw[$argument->name]) ? $argument->name : Str::snake($argument->name);
			if (isset($raw[$name]) && self::lacksModel($argument)) {
				throw new LogicException("Nothing has bound {{$name}} on the route $label, so its action would not get "
					. "that row in \$$argument->name. Give the route the SubstituteBindings middleware, which is part "
					. 'of the "web" and "api" groups. For a webhook, remove only the CSRF check, and keep the group');
			}
		}
	}

	private static function needsRawValue(ReflectionParameter $argument): bool
	{
		return !$argument->isOptional() && Reflector::getParameterClassName($argument) === null;
	}

	/** Whether it expects a model that neither an attribute nor the container provides. */
	private static function lacksModel(ReflectionParameter $argument): bool
	{
		$class = (string) Reflector::getParameterClassName($argument);
		return is_a($class, Model::class, true) && !app()->bound($class)
			&& $argument->getAttributes(ContextualAttribute::class, ReflectionAttribute::IS_INSTANCEOF) === [];
	}
}
