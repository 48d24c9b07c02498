<?php
declare(strict_types=1);

// A worker for the jobs of docs/laravel/README.md, which QuickStart has put into TEST_APP.

namespace RedisLock\Tests\Withdrawals\Laravel;

use Illuminate\Database\Events\TransactionCommitted;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Events\JobQueueing;
use Illuminate\Support\Facades\Event;
use RedisLock\Tests\Withdrawals\Teller;

require __DIR__ . '/application.php';
(require getenv('TEST_LARAVEL_VENDOR') . '/autoload.php')->setPsr4('App\\', getenv('TEST_APP') . '/app');

config(['redislock.fenced.lease' => (int) getenv('TEST_LEASE')]);
Event::listen(static function (JobProcessing $event) use (&$job): void {
	$job = class_basename($event->job->resolveName());
});
Event::listen(static function (TransactionCommitting $event) use (&$job): void {
	Teller::reach("$job commits");
});
Event::listen(static function (TransactionCommitted $event) use (&$job): void {
	Teller::reach("$job has committed");
});
Event::listen(static function (JobQueueing $event): void {
	if (class_basename($event->job) === 'BookInvoice') {
		Teller::reach('push');
	}
});
work(static function (string $namespace, int $customer, string $number): void {
	dispatch(new ("App\\Jobs$namespace\\BillCustomer")($customer, $number));
});
