<?php

/* A page with the example's handler saves what a destructor and an output callback store, as PHP's own handlers do. */

declare(strict_types=1);

require_once __DIR__ . '/../../php/include/process.inc';

$settings = ['redislock.servers' => ini_get('redislock.servers'), 'session.save_path' => ini_get('session.save_path')];
preg_match('/^session_set_save_handler.*/m', BLOCK, $line);
$files = var_export(glob(__DIR__ . '/../../../integrations/session/src/*.php'), true);
$start = "array_map(fn (\$file) => require_once \$file, $files); $line[0] session_id('late'); session_start();";
run_php($start . <<<'PHP'
	$cart = new class {
		public function __destruct()
		{
			$_SESSION['cart'] = 1;
		}
	};
	ob_start(fn () => $_SESSION['form'] = '');
	PHP, $settings);
$saved = run_php("$start echo implode(' ', array_keys(\$_SESSION));", $settings);
same('cart form', $saved['output'], 'the late changes are saved');
