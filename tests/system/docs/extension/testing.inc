<?php

/* What the tests of docs/extension/testing.md build on. The everyday suite has no PHPUnit, so this stands in for it. */

declare(strict_types=1);

require __DIR__ . '/../polyfill.inc';
require __DIR__ . '/fencing.inc';

eval(block_with('testing.md', 'final class Accounts'));

abstract class DatabaseTestCase
{
	public ?string $expectedException = null;

	public function __construct(protected PDO $db)
	{
	}

	protected function expectException(string $class): void
	{
		$this->expectedException = $class;
	}

	protected function assertNotNull(mixed $value): void
	{
		check($value !== null, 'assertNotNull()');
	}

	protected function assertSame(mixed $expected, mixed $actual): void
	{
		same($expected, $actual, 'assertSame()');
	}
}
