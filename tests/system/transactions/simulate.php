<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

// One front end on one database, whose server is running. ./run starts it, and explains the options.

use RedisLock\Tests\Transactions\Databases\Database;

$flags = ['trace', 'keep-going', 'no-shrinking', 'every-moment'];
$options = getopt('', ['database:', 'frontend:', 'first:', 'programs:', 'source:', ...$flags]);
['database' => $name, 'frontend' => $kind, 'first' => $first, 'programs' => $programs] = $options;

$loader = require getenv($kind === 'dbal' ? 'TEST_SYMFONY_VENDOR' : 'TEST_LARAVEL_VENDOR') . '/autoload.php';
$loader->addPsr4(__NAMESPACE__ . '\\', __DIR__);
$source = $options['source'] ?? dirname(__DIR__, 3);
// Before Composer, whose class map names the files of this checkout.
spl_autoload_register(static function (string $class) use ($source): void {
	if (preg_match('/^RedisLock\\\\(Pdo|Laravel|Symfony|Worker)\\\\(.+)/', $class, $match) === 1) {
		$file = "$source/integrations/" . strtolower($match[1]) . '/src/' . strtr($match[2], '\\', '/') . '.php';
		if (is_file($file)) {
			require $file;
		}
	}
}, prepend: true);

$database = Database::named($name);
$folder = getenv('TEST_WORK') . "/$kind-$name";
$frontend = match ($kind) {
	'pdo' => new Frontends\PlainPdo($database),
	'laravel' => new Frontends\Laravel($database, $folder),
	'dbal' => new Frontends\Dbal($database, $folder),
};
$trace = new Trace(isset($options['trace']));
$simulation = new Simulation(new Worker($frontend, $database, $trace));
$trace->add("==== $kind on $name");

$shrinks = !$trace->isOn && !isset($options['no-shrinking']);
[$tried, $broken] = [0, 0];
while ($tried < $programs && ($broken === 0 || $trace->isOn || isset($options['keep-going']))) {
	$report = $simulation->try($first + $tried++, isset($options['every-moment']), $shrinks);
	if ($report !== null) {
		echo "$report\n";
		$broken++;
	}
}
echo "$kind on $name: $tried programs, $broken broken";
foreach ($simulation->counts as $what => $count) {
	echo ", $count $what";
}
echo "\n";
exit($broken === 0 ? 0 : 1);
