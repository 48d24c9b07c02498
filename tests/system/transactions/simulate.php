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
	$seed = $first + $tried++;
	$report = $simulation->try($seed, isset($options['every-moment']), $shrinks);
	if ($report !== null) {
		// The seed alone may choose another moment, because earlier programs change how many calls a job makes.
		$arguments = "$kind $name --first=$seed --programs=1 --every-moment" . getenv('TEST_REPEAT_OPTIONS');
		echo "$report\n    To repeat it: tests/system/transactions/run $arguments\n";
		$broken++;
	}
}
echo "$kind on $name: $tried programs, $broken broken";
foreach ($simulation->counts as $what => $count) {
	echo ", $count $what";
}
echo "\n";
exit($broken === 0 ? 0 : 1);
