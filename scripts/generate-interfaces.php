<?php
/*
 * Prints the interfaces and exceptions of the stub as PHP that can be run, for the polyfill.
 *
 * Usage: php scripts/generate-interfaces.php > integrations/polyfill/src/interfaces.php
 */
declare(strict_types=1);

$stub = (string) file_get_contents(__DIR__ . '/../stubs/redislock.stub.php');
preg_match_all('~^\t/\*\*(?:(?!\*/).)*\*/\n\t(?:abstract )?(?:interface|class) \w+.*?^\t}$~ms', $stub, $declarations);
$code = implode("\n\n", $declarations[0]);
echo "<?php\n/* Made by scripts/generate from stubs/redislock.stub.php: do not edit. */\nnamespace RedisLock;\n\n$code\n";
