<?php
declare(strict_types=1);

/** An entry for every path into an array, with the JSON type of the value there. */
function describe_shape(string $path, mixed $value): array
{
	$type = match (true) {
		$value === null => null,
		is_int($value), is_float($value) => 'number',
		default => get_debug_type($value),
	};
	$surface = [$path => ['value' => $type]];
	foreach (is_array($value) ? $value : [] as $key => $item) {
		// The nodes of a quorum are keyed by their socket, which differs from run to run.
		$surface += describe_shape(is_int($key) || str_contains($key, '/') ? "{$path}[]" : "$path.$key", $item);
	}
	return $surface;
}
