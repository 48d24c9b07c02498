<?php

declare(strict_types=1);

namespace App;

use Doctrine\DBAL\Connection;

final class Handler
{
	public function __construct(private Connection $db)
	{
	}

	/** Without once(), which would hide a second delivery. */
	public function __invoke(Work $work): void
	{
		$this->db->insert('effects', ['id' => $work->id]);
	}
}
