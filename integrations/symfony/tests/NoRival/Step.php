<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Stringable;

/** One call of a method of Steps. */
final class Step implements Stringable
{
	/** @param list<self> $inner what it runs in its transaction, callback or handler */
	public function __construct(
		public readonly string $name,
		public readonly int $row,
		public readonly int $amount,
		public readonly array $inner = [],
	) {
	}

	public function __toString(): string
	{
		$block = $this->inner === [] ? '' : ' { ' . implode(' ', $this->inner) . ' }';
		return "$this->name($this->row, $this->amount)$block";
	}
}
