--TEST--
A checkpoint is silent in a catch block and throws in the code behind it, also where opcache has rearranged the jumps
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

// Each has a checkpoint inside of a catch, and one outside. $x chooses.
$try = 'try { fail($x); } catch (DomainException) { probe("inside"); }';
$shapes = [
	'else' => "if (\$x) { $try } else { probe('outside'); }",
	'else, and more' => "if (\$x) { $try } else { probe('outside'); } fail(false);",
	'elseif' => "if (\$x) { $try } elseif (time() < 0) { fail(false); } else { probe('outside'); } fail(false);",
	'while' => "$try while (!\$x) { probe('outside'); \$x = time(); }",
	'nested loops' => "$try while (!\$x) { while (!\$x) { probe('outside'); \$x = time(); } }",
	'switch' => "switch ((int) \$x) { case 1: $try break; case 0: probe('outside'); break; case 2: case 3: case 4: }",
	'foreach' => "foreach (\$x ? [1] : [] as \$_) { $try return; } probe('outside');",
	'a try that returns' => "if (\$x) { try { return fail(\$x); } catch (DomainException) { probe('inside'); } }"
		. " else { probe('outside'); }",
	'two catches with loops' => 'try { fail($x); } catch (TypeError) { while (time() < 0); } catch (DomainException) {'
		. ' while ($x) { try { fail($x); } catch (Exception) {} probe("inside"); $x = null; } return; }'
		. ' probe("outside");',
];
$code = <<<'PHP'
	<?php
	function fail($x) { $x && throw new DomainException(); }
	function probe($where) {
		try { $GLOBALS['lock']->checkpoint(); echo "$where: silent\n"; }
		catch (RedisLock\LostException) { echo "$where: thrown\n"; }
	}

	PHP;
$expected = '';
foreach (array_keys($shapes) as $i => $name) {
	$code .= "function f$i(\$x) { $shapes[$name] }\nlose(); echo '$name', PHP_EOL; f$i(true); f$i(false);\n";
	$expected .= "$name\ninside: silent\noutside: thrown\n";
}
$server = RedisServer::start();
file_put_contents("$server->dir/shapes.php", $code);
$main = <<<'PHP'
	function lose() {
		$client = new RedisLock\Client(getenv('DSN'), timeout: 30.0);
		$GLOBALS['lock'] = $client->lock('job', 600.0);
		$GLOBALS['lock']->acquire();
		$client->forceRelease('job');
		$GLOBALS['lock']->renew();
	}
	require getenv('FILE');
	PHP;
$opcache = ['opcache.enable_cli' => '1', 'opcache.file_update_protection' => '0'];
// Opcache leaks under the sanitizers.
if (!extension_loaded('Zend OPcache') && is_file(PHP_EXTENSION_DIR . '/opcache.so') && !getenv('TEST_ASAN')) {
	$opcache['zend_extension'] = PHP_EXTENSION_DIR . '/opcache.so';
}
foreach (['as compiled' => ['opcache.enable_cli' => '0'], 'optimized' => $opcache] as $how => $settings) {
	$ran = run_php($main, $settings, ['DSN' => $server->dsn(), 'FILE' => "$server->dir/shapes.php"]);
	same($expected, $ran['output'], $how);
}
done();
--EXPECT--
2 checks passed
