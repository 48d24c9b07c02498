<?php

declare(strict_types=1);

// This file and its neighbours have the code that the manual prints. The group "docs" compares the two.

namespace App\Database;

final class Mysql extends \Cake\Database\Driver\Mysql
{
	public function getPdo(): \PDO
	{
		return parent::getPdo();
	}
}
