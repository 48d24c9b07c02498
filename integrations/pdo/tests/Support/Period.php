<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Support;

enum Period: string
{
	case Month = 'month';
	case None = '';
}
