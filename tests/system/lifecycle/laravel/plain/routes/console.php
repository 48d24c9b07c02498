<?php

declare(strict_types=1);

use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Schedule;

Artisan::command('app:dispatch {ids*}', function (array $ids): void {
	foreach ($ids as $id) {
		App\Work::dispatch((int) $id);
	}
});

Artisan::command('app:unique {id}', function (string $id): void {
	App\UniqueWork::dispatch((int) $id)->onQueue('unique');
});

Schedule::exec('touch "$TASK_FILE"; while [ -e "$TASK_FILE" ]; do sleep 0.1; done')
	->createMutexNameUsing('task')
	->withoutOverlapping();
