<?php

declare(strict_types=1);

namespace App\Jobs;

use Illuminate\Contracts\Queue\ShouldBeUnique;

/** Its data is its unique id. */
final class UniqueScriptedJob extends ScriptedJob implements ShouldBeUnique
{
	public function uniqueId(): string
	{
		return is_string($this->data) ? $this->data : '';
	}
}
