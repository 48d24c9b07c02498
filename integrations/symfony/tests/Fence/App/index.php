<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

require getenv('AUTOLOAD');

(new Kernel())->handle(CounterPage::request($_GET))->send();
