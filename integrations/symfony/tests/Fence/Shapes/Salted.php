<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Shapes;

use Doctrine\DBAL\Platforms\AbstractPlatform;
use Doctrine\DBAL\Types\StringType;

/** Like a type that encrypts, it never writes the same text twice. */
final class Salted extends StringType
{
	public function convertToDatabaseValue(mixed $value, AbstractPlatform $platform): string
	{
		return bin2hex(random_bytes(4)) . $value;
	}

	public function convertToPHPValue(mixed $value, AbstractPlatform $platform): ?string
	{
		return $value === null ? null : substr($value, 8);
	}
}
