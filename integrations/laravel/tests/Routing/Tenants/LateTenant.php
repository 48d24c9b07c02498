<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Routing\Tenants;

/** The empty subclass that the manual advises for middleware that has another place on other routes. */
final class LateTenant extends Tenant
{
}
