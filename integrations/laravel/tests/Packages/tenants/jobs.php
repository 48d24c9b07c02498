<?php

// Queues the test's jobs for the tenant with that index, or centrally for "-". $enter is the package's method for that.

declare(strict_types=1);

use App\Jobs\CentralWork;
use App\Jobs\ChargeFee;
use App\Jobs\OtherWork;
use App\Models\Tenant;
use Illuminate\Support\Facades\Artisan;

Artisan::command('test:queue {tenant} {queue} {kind} {numbers*}', function () use ($enter): void {
	$tenant = $this->argument('tenant') === '-' ? null : Tenant::orderBy('id')->get()[$this->argument('tenant')];
	$dispatch = function () use ($tenant): void {
		$kind = $this->argument('kind');
		foreach ($this->argument('numbers') as $number) {
			$job = match (true) {
				$tenant === null => new CentralWork($kind, 'central', (int) $number),
				$kind === 'fee' => new ChargeFee(7, "2027-0$number"),
				default => new OtherWork($kind, $tenant->getKey(), (int) $number),
			};
			dispatch($job)->onQueue($this->argument('queue'));
		}
	};
	if ($tenant === null) {
		$dispatch();
	} else {
		$tenant->$enter($dispatch);
	}
});
