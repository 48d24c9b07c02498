<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Webhook;

use Closure;
use RedisLock\Symfony\Once;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpKernel\Attribute\AsController;

/** Runs a test's closure. Only controllers' arguments tell that the application uses Once. */
#[AsController]
final class Controller
{
	public static ?Closure $action = null;

	public function __invoke(Once $once): Response
	{
		return new Response(json_encode((self::$action)($once)));
	}
}
