<?php

declare(strict_types=1);

namespace App;

final class Work
{
	public function __construct(public int $id)
	{
	}
}
