<?php

declare(strict_types=1);

namespace Tests;

use App\Models\Tenant;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Testing\TestCase;

/** The reader's own test, with the settings of a phpunit.xml. TenantsPageTestCase puts the page's code beside it. */
final class BusyWallet extends TestCase
{
	public function createApplication(): Application
	{
		$app = require __DIR__ . '/bootstrap.php';
		$app->make(Kernel::class)->bootstrap();
		config(['cache.default' => 'array', 'session.driver' => 'array']);
		return $app;
	}

	public function testABusyWallet(): void
	{
		$tenant = Tenant::orderBy('id')->first();
		$url = 'http://tenant0.test/wallets/7/withdraw';
		$enter = getenv('TEST_ENTER');
		$tenant->$enter(fn () => $this->post($url)->assertOk());
		require __DIR__ . '/busy-test.php';
	}
}
