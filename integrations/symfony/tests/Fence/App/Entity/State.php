<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App\Entity;

enum State: string
{
	case Open = 'open';
	case Paid = 'paid';
}
