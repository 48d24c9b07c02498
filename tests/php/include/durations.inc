<?php
// How people type a duration. php.ini, DSNs, the tool, the polyfill and both frameworks run these cases.

return [
	// The text, and its seconds.
	'accepted' => [
		['500ms', 0.5], ['30s', 30.0], ['5m', 300.0], ['2h', 7200.0], ['7d', 604800.0],
		['1500ms', 1.5], ['1.5s', 1.5], ['0.5m', 30.0], ['0.25h', 900.0], ['030s', 30.0],
		['30', 30.0], ['0.5', 0.5], [' 30s ', 30.0], ["30s\r\n", 30.0], ["30\r", 30.0],
	],
	// These mean the default.
	'empty' => ['', ' ', "\r\n"],
	// "M" could be months, "1,5" and "1.000,5" could be read in two ways, and "30x" must not pass for 30.
	'refused' => [
		'30x', '30 s', '30sec', '5min', '5M', '30S', '1w', '1h30m', '1,5', '1,5s', '1.000,5', '1.s', 's', 'ms', '-5',
		'-5s', '1e3s', '0x10', '30s5', '30ss', 'PT30S', '00:30', 'soon', 'INF', 'NAN', '３０s',
	],
];
