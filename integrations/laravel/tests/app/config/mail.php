<?php

return [
	'default' => env('TEST_SMTP_PORT') ? 'smtp' : 'array',
	'mailers' => [
		'smtp' => ['transport' => 'smtp', 'host' => '127.0.0.1', 'port' => env('TEST_SMTP_PORT')],
		'array' => ['transport' => 'array'],
	],
];
