<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Closure;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;

/** A serializer that lets a test refuse a message, or look at it. */
final class Codec extends PhpSerializer
{
	/** It is static, because Symfony 7.4 decorates the service. */
	public static ?Closure $beforeEncode = null;

	public function encode(Envelope $envelope): array
	{
		self::$beforeEncode?->__invoke($envelope);
		return parent::encode($envelope);
	}
}
