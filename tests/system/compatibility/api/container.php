<?php

declare(strict_types=1);

/*
 * Symfony's cache:clear first boots the old container on the new code. So the classes that a released container can
 * name must stay, with the methods that it calls, even if they are internal.
 */

require __DIR__ . '/../versions.inc';
require __DIR__ . '/rules.inc';

$library = __DIR__ . '/container.inc';
foreach (Version::releases('1.5.0') as $release) {
	$classes = $release->call($library, 'container_classes');
	$released = $release->call($library, 'describe_container');
	$sample = 'RedisLock\Symfony\Messenger\Requeueing\Waker::__construct()';
	check(isset($released[$sample]), "$sample is missing from the description");
	$current = Version::current()->call($library, 'describe_remaining', [$classes]);
	same([], breaks($released, $current), "breaks a container of $release->name");
	echo count($classes), " classes of $release->name, ";
}
finish();
