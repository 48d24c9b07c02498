--TEST--
The extension starts after ext/standard: built into a PHP with threads, it would crash on a warning about a setting
--EXTENSIONS--
redislock
--FILE--
<?php

echo (new ReflectionExtension('redislock'))->getDependencies()['standard'] ?? 'no dependency', "\n";
--EXPECT--
Required
