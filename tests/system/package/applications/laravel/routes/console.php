<?php

Illuminate\Support\Facades\Artisan::command('app:dispatch', function (): void {
	App\Jobs\FencedJob::dispatch();
});
