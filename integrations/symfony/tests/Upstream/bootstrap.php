<?php
/*
 * Symfony's own tests of stores are not in its packages. SYMFONY_SOURCE is a checkout of symfony/symfony that has them;
 * the code that is tested is what Composer installed. The autoloader of that is the one of the phpunit that runs.
 * symfony/semaphore is taken from the checkout too, so that it matches its tests.
 */
declare(strict_types=1);

$folder = getenv('SYMFONY_SOURCE') . '/src/Symfony/Component';
if (!is_dir("$folder/Lock/Tests")) {
	throw new RuntimeException('SYMFONY_SOURCE is not a checkout of symfony/symfony');
}
$loader = require dirname((new ReflectionClass(Composer\Autoload\ClassLoader::class))->getFileName(), 2) . '/autoload.php';
$loader->addPsr4('Symfony\\Component\\Lock\\Tests\\', "$folder/Lock/Tests");
$loader->addPsr4('Symfony\\Component\\Semaphore\\', "$folder/Semaphore", true);
// Since 8.2, this class is in the package, under another name.
$before = 'Symfony\Component\Lock\Tests\Store\AbstractStoreTestCase';
if (!class_exists($before)) {
	class_alias('Symfony\Component\Lock\Test\AbstractStoreTestCase', $before);
}
