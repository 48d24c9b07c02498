<?php
/* Loads the frameworks, and the packages of the tree in TEST_TREE as their composer.json describes them. */
declare(strict_types=1);

/** The composer.json of each package, by its folder. TEST_POLYFILL_TREE may name another tree for the polyfill. */
function package_manifests(): array
{
	$manifests = [];
	foreach (glob(getenv('TEST_TREE') . '/{integrations/*,stubs}/composer.json', GLOB_BRACE) as $file) {
		if (getenv('TEST_POLYFILL_TREE') && basename(dirname($file)) === 'polyfill') {
			$file = getenv('TEST_POLYFILL_TREE') . '/integrations/polyfill/composer.json';
		}
		$manifests[dirname($file)] = json_decode(file_get_contents($file), true, flags: JSON_THROW_ON_ERROR);
	}
	return $manifests;
}

function php_files(string $folder): array
{
	// A class map may name single files.
	if (is_file($folder)) {
		return [$folder];
	}
	$files = iterator_to_array(new RecursiveIteratorIterator(new RecursiveDirectoryIterator(rtrim($folder, '/'))));
	return preg_grep('/\.php$/', array_keys($files));
}

/** The classes that the files of a folder declare, each with its file. */
function class_map(string $folder): array
{
	$map = [];
	$declaration = '/^\t?(?:final |abstract |readonly )*(namespace|class|interface|trait|enum) ([\w\\\\]*)/m';
	foreach (php_files($folder) as $file) {
		$namespace = '';
		preg_match_all($declaration, file_get_contents($file), $found, PREG_SET_ORDER);
		foreach ($found as [, $keyword, $name]) {
			if ($keyword === 'namespace') {
				$namespace = $name;
			} else {
				$map[ltrim("$namespace\\$name", '\\')] = $file;
			}
		}
	}
	return $map;
}

(function (): void {
	$loader = require getenv('TEST_FRAMEWORKS') . '/vendor/autoload.php';
	$loader->addPsr4('Symfony\\Component\\Semaphore\\', '/usr/share/php/Symfony/Component/Semaphore/');
	foreach (package_manifests() as $folder => $manifest) {
		foreach ($manifest['autoload']['psr-4'] ?? [] as $namespace => $path) {
			$loader->addPsr4($namespace, "$folder/$path");
		}
		foreach ($manifest['autoload']['classmap'] ?? [] as $path) {
			$loader->addClassMap(class_map("$folder/$path"));
		}
		foreach ($manifest['autoload']['files'] ?? [] as $path) {
			require_once "$folder/$path";
		}
	}
})();
