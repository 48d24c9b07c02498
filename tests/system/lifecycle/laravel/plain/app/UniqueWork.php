<?php

declare(strict_types=1);

namespace App;

use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\DB;

final class UniqueWork implements ShouldBeUnique, ShouldQueue
{
	use Queueable;

	public function __construct(public int $id)
	{
	}

	public function handle(): void
	{
		DB::table('effects')->insert(['id' => $this->id]);
	}
}
